package bugreport

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
)

var (
	// pathWord matches what may be a path in a command, a configuration or a script.
	pathWord = regexp.MustCompile("[^\\s:;,=\"'`()\\[\\]{}<>|&]+")
	// pathPrefix matches what may precede a path in a word: a short flag, an @, or a shell variable.
	pathPrefix   = regexp.MustCompile(`^(-[A-Za-z]|@|\$\w+)`)
	pythonModule = regexp.MustCompile(`(?:python|pypy)[0-9.]*"? (?:\S+ )*?-[A-Za-z]*?m ?([\w.]+)`)
	pythonImport = regexp.MustCompile(`(?m)(?:^|[;:])\s*(?:from +([\w.]+) +import|import +([\w., ]+))`)
)

// paths returns the parts of a setting that may be paths.
func paths(setting string) []string {
	_, value, _ := strings.Cut(setting, "=")
	all := append(strings.Split(value, ":"), setting, value) // these may contain spaces
	for _, word := range pathWord.FindAllString(setting, -1) {
		all = append(all, word, pathPrefix.ReplaceAllString(word, ""))
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(word string) bool { return strings.Trim(word, "/*") == "" })
}

// settings returns the arguments, the environment and the configuration files of a node.
func settings(p cluster.Process) []string {
	all := slices.Concat(p.Arguments, p.Environment)
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		all = append(all, string(p.Files[name]))
	}
	return all
}

// addNamedBy adds the files that a node's settings name, and the local files that those name in turn. It cannot find a
// file whose name the program computes.
func (s *fileSet) addNamedBy(p cluster.Process) {
	for _, setting := range settings(p) {
		for _, path := range paths(setting) {
			if !filepath.IsAbs(path) {
				path = filepath.Join(s.project, path)
			}
			s.addSetting(filepath.Clean(strings.TrimSuffix(path, "*"))) // as in a Java class path
		}
	}
	s.addModules(p.Program+" "+strings.Join(p.Arguments, " "), pythonModule, s.project)
	s.addModules(strings.Join(p.Arguments, "\n"), pythonImport, s.project) // python -c
	for ; len(s.unread) > 0; s.unread = s.unread[1:] {
		if text, err := os.ReadFile(s.sources[s.unread[0]]); err == nil && !bytes.ContainsRune(text, 0) {
			s.addNamedInFile(s.unread[0], string(text))
		}
		if len(s.unread) == 1 { // a later file may have extended the module path
			maps.DeleteFunc(s.modules, func(name string, _ bool) bool { return s.addModule(name, s.project) })
		}
	}
	maps.DeleteFunc(s.missing, func(path string, _ bool) bool { // a directory may have been copied as a package
		_, err := os.ReadDir(path)
		return err == nil && s.has(path)
	})
}

// addSetting adds a path from a node's settings. Only directories inside the project are copied whole.
func (s *fileSet) addSetting(path string) {
	if !s.searchForModules(path) || path != s.project && within(s.project, path) {
		s.add(path)
		return
	}
	if path != s.project {
		s.missing[path] = true
		return
	}
	entries, _ := os.ReadDir(path)
	for _, entry := range entries {
		if extension := filepath.Ext(entry.Name()); slices.Contains([]string{".class", ".jar", ".so"}, extension) {
			s.add(filepath.Join(path, entry.Name()))
		}
	}
}

// searchForModules adds a path to the module path if it is a directory, and reports whether it is.
func (s *fileSet) searchForModules(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return false
	}
	if !slices.Contains(s.modulePath, path) {
		s.modulePath = append(s.modulePath, path)
	}
	return true
}

// addNamedInFile adds what a script or a configuration file names in the project or in its own directory.
func (s *fileSet) addNamedInFile(file, text string) {
	dir, extension := filepath.Dir(file), filepath.Ext(file)
	if strings.Contains(dir, "node_modules") { // it is copied whole
		return
	}
	firstLine, _, _ := strings.Cut(text, "\n")
	python := extension == ".py" || strings.HasPrefix(firstLine, "#!") && strings.Contains(firstLine, "python")
	suffixes := []string{""} // that the language adds to the name of a module
	switch extension {
	case ".js", ".cjs", ".mjs", ".ts":
		suffixes = append(suffixes, extension, ".json", "/index"+extension)
		for _, name := range []string{"package.json", "node_modules"} {
			s.add(filepath.Join(dir, name))
			s.add(filepath.Join(s.project, name))
		}
	case ".rb", ".lua":
		suffixes = append(suffixes, extension)
	}
	for _, word := range paths(text) {
		if info, err := os.Stat(word); filepath.IsAbs(word) && err == nil && info.Mode().IsRegular() {
			s.missing[word] = true // the copy of the file still has this path
			continue
		}
		for _, suffix := range suffixes {
			for _, path := range []string{filepath.Join(dir, word+suffix), filepath.Join(s.project, word+suffix)} {
				switch {
				case !within(dir, path) && !within(s.project, path):
				case !s.searchForModules(path):
					s.add(path)
				case !within(path, dir) && path != s.project: // any word may equal the name of a large directory
					s.missing[path] = true
				}
			}
		}
	}
	if s.addModules(text, pythonModule, dir); python {
		s.addModules(text, pythonImport, dir)
	}
}

// addModules adds the Python modules that a pattern finds in the text of a file in dir. It adds packages whole, which
// covers relative imports.
func (s *fileSet) addModules(text string, pattern *regexp.Regexp, dir string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		for module := range strings.SplitSeq(strings.Join(match[1:], ""), ",") {
			name, _, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(module), " ", "."), ".")
			if name != "" && !s.addModule(name, dir) {
				s.modules[name] = true
			}
		}
	}
}

func (s *fileSet) addModule(name, dir string) (found bool) {
	for _, dir := range append([]string{dir}, s.modulePath...) {
		compiled, _ := fs.Glob(os.DirFS(dir), name+".*so")
		for _, file := range append(compiled, name+".py", name) {
			found = s.add(filepath.Join(dir, file)) || found
		}
	}
	return found
}

// relocate replaces the absolute paths in a setting with those of their copies below dir.
func (s *fileSet) relocate(setting, dir string) string {
	words, root := paths(setting), s.root()
	slices.SortFunc(words, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	var pairs []string
	for _, word := range words {
		path := filepath.Clean(strings.TrimSuffix(word, "*"))
		if !filepath.IsAbs(path) {
			continue
		}
		if s.has(path) || path == s.project || s.hasModulesIn(path) && within(root, path) {
			pairs = append(pairs, word, dir+strings.TrimPrefix(word, strings.TrimSuffix(root, "/")))
		} else if pathWord.FindString(word) == word {
			pairs = append(pairs, word, word)
		}
	}
	return strings.NewReplacer(pairs...).Replace(setting)
}

func (s *fileSet) hasModulesIn(dir string) bool {
	return slices.Contains(s.modulePath, dir) &&
		slices.ContainsFunc(slices.Collect(maps.Keys(s.sources)), func(path string) bool { return filepath.Dir(path) == dir })
}
