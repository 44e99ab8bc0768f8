// Package catalogue embeds ready-made system files and client programs for widely used products, as in `coup run
// --system redis/sentinel`. Each product has a directory with one TOML file per configuration, called a setting. The
// first line of the file is a comment that describes the setting.
package catalogue

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"coup/systems"
)

//go:embed */*
var products embed.FS

// A Setting is one configuration of a product.
type Setting struct {
	Name  string // for --system: redis is redis/redis.toml, and redis/sentinel is redis/sentinel.toml
	About string // a short description
}

// Settings returns all settings, sorted by name.
func Settings() (all []Setting) {
	files, _ := fs.Glob(products, "*/*.toml")
	for _, file := range files {
		text, _ := products.ReadFile(file)
		about, _, _ := strings.Cut(string(text), "\n")
		all = append(all, Setting{Name: nameOf(file), About: strings.TrimPrefix(about, "# ")})
	}
	slices.SortFunc(all, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// ReadFile returns the text of one of a product's files.
func ReadFile(product, name string) (string, error) {
	text, err := products.ReadFile(path.Join(product, name))
	return string(text), err
}

func nameOf(file string) string {
	product, setting := path.Split(strings.TrimSuffix(file, ".toml"))
	if product = path.Clean(product); setting == product {
		return product
	}
	return product + "/" + setting
}

// Find unpacks the files of a setting and returns the path of its TOML file. It returns "" if the name does not refer
// to a product in the catalogue.
func Find(name string) (file string, err error) {
	product, _, _ := strings.Cut(name, "/")
	var others []string
	for _, s := range Settings() {
		if s.Name == name {
			dir, err := unpack(product)
			if err != nil {
				return "", err
			}
			return filepath.Join(dir, path.Base(name)+".toml"), nil
		}
		if strings.HasPrefix(s.Name, product+"/") || s.Name == product {
			others = append(others, s.Name)
		}
	}
	if len(others) == 0 {
		return "", nil
	}
	return "", fmt.Errorf("there is no system %s: use one of %s", name, strings.Join(others, ", "))
}

// unpack writes a product's files to their own directory in the user's cache.
func unpack(product string) (dir string, err error) {
	files, err := fs.Sub(products, product)
	if err != nil {
		return "", err
	}
	var of []string
	err = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		of = append(of, name, string(text))
		return err
	})
	if err != nil {
		return "", err
	}
	return systems.Cached(filepath.Join("catalogue", systems.CacheName(product, of...), product),
		func(empty string) (string, error) { return product, os.CopyFS(filepath.Join(empty, product), files) })
}
