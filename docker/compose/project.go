// Package compose turns a user's Compose project into private copies, one for each cluster.
//
// Compose resolves the project once, with its variables, profiles and override files. This package builds its images
// under names of their own, and rewrites the result so that a copy shares nothing with the original.
package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"coup/internal/plaintext"
	"coup/internal/secret"
)

// An object is a mapping in a Compose file. A dollar sign in its strings is doubled.
type object = map[string]any

// A Project is the project of a user.
type Project struct {
	File
	tool tool

	mu    sync.Mutex
	built *Built
}

var opened struct {
	sync.Mutex
	byPath map[string]*Project
}

// Open returns the project of a Compose file. It is read once in a process, so that all clusters of a search or a soak
// are alike, whatever the user edits meanwhile.
func Open(ctx context.Context, path string) (*Project, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	opened.Lock()
	defer opened.Unlock()
	if p := opened.byPath[absolute]; p != nil {
		return p, nil
	}
	p, err := resolve(ctx, absolute)
	if err != nil {
		return nil, err
	}
	if opened.byPath == nil {
		opened.byPath = map[string]*Project{}
	}
	opened.byPath[absolute] = p
	return p, nil
}

func resolve(ctx context.Context, path string) (p *Project, err error) {
	dir := filepath.Dir(path)
	secret.AddDotEnv(dir)
	overrides := existing(dir, "compose.override", "docker-compose.override")
	for _, file := range append(overrides, path) {
		if _, err := plaintext.ReadConfig(file); err != nil { // Compose must never get a file that is too large
			return nil, err
		}
	}
	p = &Project{}
	if p.tool, err = findTool(ctx, dir); err != nil {
		return nil, err
	}
	arguments := []string{"-f", path, "config"}
	var asking sync.WaitGroup
	defer asking.Wait()
	var own string // the services of the main file
	if slices.Equal(existing(dir, "compose", "docker-compose"), []string{path}) {
		arguments = []string{"config"} // Compose looks for override files only if it has found the main file itself
		if len(overrides) > 0 {
			// If the main file is not valid by itself, no service counts as added.
			asking.Go(func() { own, _, _ = p.tool.answer(p.tool.command(ctx, "-f", path, "config", "--services")) })
		}
	}
	settings := sync.OnceValues(func() (legacySettings, error) { return p.tool.askSettings(ctx) })
	if p.tool.standalone() {
		asking.Go(func() { _, _ = settings() })
	}
	warnings, err := p.read(ctx, arguments)
	if p.Name == "" && p.tool.standalone() { // it is docker-compose 1
		s, unknown := settings()
		if unknown != nil {
			return nil, cmp.Or(err, unknown)
		}
		if err != nil || strings.Contains(warnings, "COMPOSE_PROJECT_NAME") { // later versions set it themselves
			_, err = p.read(ctx, arguments, "COMPOSE_PROJECT_NAME="+s.name)
		}
		p.Name = strings.ToLower(notInName.ReplaceAllString(s.name, ""))
		p.keepProfiles(s.profiles)
	}
	if err != nil {
		return nil, err
	}
	p.addSecrets()
	asking.Wait()
	for _, name := range p.names() {
		delete(p.Services[name], "profiles")
		if own != "" && !slices.Contains(strings.Fields(own), name) {
			p.Added = append(p.Added, name)
		}
	}
	return p, nil
}

// existing returns the YAML files in dir that have one of the names.
func existing(dir string, names ...string) (paths []string) {
	for _, name := range names {
		for _, extension := range []string{".yaml", ".yml"} {
			path := filepath.Join(dir, name+extension)
			if _, err := os.Stat(path); err == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// read sets p.File to the output of a command.
func (p *Project) read(ctx context.Context, arguments []string, environment ...string) (warnings string, err error) {
	c := p.tool.command(ctx, arguments...)
	c.Env = append(c.Env, environment...)
	text, warnings, err := p.tool.answer(c)
	if err != nil {
		return "", err
	}
	p.File = File{}
	return warnings, yaml.Unmarshal([]byte(text), &p.File)
}

// legacySettings holds what docker-compose 1 applies to a project, but not to the output of `config`.
type legacySettings struct {
	name     string
	profiles []string
}

var notInName = regexp.MustCompile(`[^-\w]`)

// askSettings makes Compose substitute the variables that configure it, from the environment and from .env.
func (t tool) askSettings(ctx context.Context) (s legacySettings, err error) {
	c := t.command(ctx, "-f", "-", "config")
	c.Stdin = strings.NewReader(`services: {s: {image: s, command: ["${COMPOSE_PROJECT_NAME-}", "${COMPOSE_PROFILES-}"]}}`)
	text, _, err := t.answer(c)
	if err != nil {
		return s, err
	}
	var f File
	if err := yaml.Unmarshal([]byte(text), &f); err != nil {
		return s, err
	}
	values := stringsOf(f.Services["s"]["command"])
	if len(values) != 2 {
		return s, fmt.Errorf("docker-compose config: unexpected output: %q", text)
	}
	s.name = cmp.Or(values[0], strings.ToLower(notInName.ReplaceAllString(filepath.Base(t.dir), "")))
	s.profiles = strings.Split(values[1], ",")
	return s, nil
}

// keepProfiles removes the services of inactive profiles.
func (f File) keepProfiles(active []string) {
	maps.DeleteFunc(f.Services, func(_ string, service object) bool {
		profiles := stringsOf(service["profiles"])
		return len(profiles) > 0 && !slices.ContainsFunc(active, func(name string) bool {
			return name == "*" || slices.Contains(profiles, name)
		})
	})
}

// names returns the names of the services, sorted.
func (f File) names() []string { return slices.Sorted(maps.Keys(f.Services)) }

// clone returns a deep copy of f, in which no network or volume is nil.
func (f File) clone() (File, error) {
	copied := File{Name: f.Name, Added: f.Added, Others: f.Others, Networks: map[string]object{},
		Volumes: map[string]object{}}
	err := convert(f, &copied)
	for _, section := range []map[string]object{copied.Services, copied.Networks, copied.Volumes} {
		for name, definition := range section {
			if definition == nil {
				section[name] = object{}
			}
		}
	}
	return copied, err
}

// setting returns the value at a path of keys, or nil.
func setting(value any, keys ...string) any {
	for _, key := range keys {
		mapping, _ := value.(object)
		value = mapping[key]
	}
	return value
}

// text returns the string at a path of keys, or "".
func text(value any, keys ...string) string {
	s, _ := setting(value, keys...).(string)
	return s
}

// stringsOf returns the elements of a list, or a string as the only element.
func stringsOf(value any) (all []string) {
	if one, ok := value.(string); ok {
		return []string{one}
	}
	list, _ := value.([]any)
	for _, element := range list {
		all = append(all, fmt.Sprint(element))
	}
	return all
}

// child returns the mapping under a key, which it adds if necessary.
func child(parent object, key string) object {
	mapping, _ := parent[key].(object)
	if mapping == nil {
		mapping = object{}
		parent[key] = mapping
	}
	return mapping
}

func escape(path string) string   { return strings.ReplaceAll(path, "$", "$$") }
func unescape(path string) string { return strings.ReplaceAll(path, "$$", "$") }
