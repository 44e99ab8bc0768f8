package main

import (
	"fmt"
	"go/types"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

// The two ways to load types. Export data is free for a tree that has been built; for an old commit, type-checking the
// source is cheaper than compiling it.
const (
	fromExportData = packages.NeedName | packages.NeedTypes
	fromSource     = fromExportData | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps
)

// load returns the wanted library packages of the module in dir, as they are built for Linux.
func load(dir string, mode packages.LoadMode, wanted func(path string) bool) ([]*types.Package, error) {
	config := &packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedFiles,
		Env: append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0")}
	listed, err := packages.Load(config, "./...")
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range listed {
		if p.Name != "main" && len(p.GoFiles) > 0 && wanted(p.PkgPath) {
			paths = append(paths, p.PkgPath)
		}
	}
	config.Mode = mode
	loaded, err := packages.Load(config, paths...)
	if err != nil {
		return nil, err
	}
	var all []*types.Package
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("load %s: %w", p.PkgPath, p.Errors[0])
		}
		all = append(all, p.Types)
	}
	return all, nil
}

func isInternal(path string) bool { return strings.Contains(path+"/", "/internal/") }

func isOurs(path string) bool { return path == "coup" || strings.HasPrefix(path, "coup/") }
