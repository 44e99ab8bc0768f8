// Command release builds the release artifacts: an archive for each platform, Debian packages, container images and
// checksums. It needs only Go and runs on any system. The same commit always produces the same bytes.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	stamp "coup/internal/version"
)

// A platform is a GOOS and a GOARCH.
type platform struct{ system, architecture string }

func (p platform) String() string { return p.system + "-" + p.architecture }

// programs are built from cmd/.
var programs = []string{"coup", "raftnode"}

// A file is an entry of an archive.
type file struct {
	name    string // slash-separated
	mode    int64
	content []byte
}

func (f file) isProgram() bool { return f.mode == 0o755 && !strings.Contains(f.name, "/") }

func main() {
	out := flag.String("out", "dist", "output `directory`")
	version := flag.String("version", "", "version to build (default: derived from the commit)")
	list := flag.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64",
		"platforms to build for; packages for other systems include the Linux binaries built before them")
	flag.Parse()
	if err := release(*out, *version, *list); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// release writes all artifacts to out, and then their checksums.
func release(out, version, list string) error {
	var platforms []platform
	for name := range strings.SplitSeq(list, ",") {
		system, architecture, ok := strings.Cut(name, "/")
		if !ok {
			return fmt.Errorf("--platforms: %q is not OS/ARCH, such as linux/amd64", name)
		}
		platforms = append(platforms, platform{system, architecture})
	}
	tagged := true
	if version == "" {
		version, tagged = gitVersion()
	}
	if version == "" || strings.Trim(version, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.+~-") != "" {
		return fmt.Errorf("--version: %q: use letters, digits and .+~-", version)
	}
	made, err := epoch()
	if err != nil {
		return err
	}
	packaged := debianVersion(version, tagged, made)
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "coup-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	texts, err := documents()
	if err != nil {
		return err
	}
	scripts, err := completions()
	if err != nil {
		return err
	}
	var written []string
	write := func(name string, content []byte, err error) error {
		if err == nil {
			err = os.WriteFile(filepath.Join(out, name), content, 0o644)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		written = append(written, fmt.Sprintf("%x  %s\n", sha256.Sum256(content), name))
		fmt.Printf("%s  %.1f MB\n", filepath.Join(out, name), float64(len(content))/1e6)
		return nil
	}
	for _, p := range platforms {
		dir := filepath.Join(work, p.String())
		if err := build(p, version, dir); err != nil {
			return err
		}
		files, err := builtPrograms(p, work)
		if err != nil {
			return err
		}
		files = slices.Concat(files, texts, scripts)
		name := fmt.Sprintf("coup-%s-%s", version, p)
		if p.system == "windows" {
			content, err := zipArchive(name, files, made)
			if err := write(name+".zip", content, err); err != nil {
				return err
			}
			continue
		}
		content, err := tarArchive(name+"/", files, made)
		if err := write(name+".tar.gz", content, err); err != nil {
			return err
		}
		if p.system != "linux" {
			continue
		}
		content, err = debian(packaged, p.architecture, files, made)
		if err := write(fmt.Sprintf("coup_%s_%s.deb", packaged, p.architecture), content, err); err != nil {
			return err
		}
		content, err = image(version, p.architecture, files, made)
		if err := write(name+"-image.tar.gz", content, err); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), []byte(strings.Join(written, "")), 0o644)
}

// build compiles the programs for a platform like `make build`, and stamps them with the version.
func build(p platform, version, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// This -ldflags replaces the one in GOFLAGS, so it repeats -s.
	compile := exec.Command("go", "build", "-ldflags=-s -X "+stamp.Stamp+"="+version,
		"-o", dir+string(filepath.Separator), "./cmd/...")
	compile.Env = append(os.Environ(), "GOOS="+p.system, "GOARCH="+p.architecture, "CGO_ENABLED=0",
		"GOFLAGS="+stamp.BuildFlags)
	compile.Stderr = os.Stderr
	if err := compile.Run(); err != nil {
		return fmt.Errorf("build for %s: %w", p, err)
	}
	return nil
}

// builtPrograms returns the programs for an archive. For platforms other than Linux it adds the Linux builds, which
// containers need and coup finds by name.
func builtPrograms(p platform, work string) (files []file, err error) {
	add := func(name, path string) {
		content, failure := os.ReadFile(path)
		if failure != nil && err == nil {
			err = failure
		}
		files = append(files, file{name, 0o755, content})
	}
	suffix := ""
	if p.system == "windows" {
		suffix = ".exe"
	}
	for _, program := range programs {
		add(program+suffix, filepath.Join(work, p.String(), program+suffix))
		if linux := (platform{"linux", p.architecture}); p != linux {
			if _, missing := os.Stat(filepath.Join(work, linux.String())); missing != nil {
				return nil, fmt.Errorf("%s needs linux/%s before it in --platforms, because its containers run the Linux binaries", p, p.architecture)
			}
			add(program+"-"+linux.String(), filepath.Join(work, linux.String(), program))
		}
	}
	return files, err
}

// documents returns the documentation and the files that it tells users to copy. Some systems of the catalog also
// appear under examples, so it follows symbolic links.
func documents() (files []file, err error) {
	var add fs.WalkDirFunc
	add = func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || entry.IsDir():
			return err
		case entry.Type() == fs.ModeSymlink:
			return filepath.WalkDir(path+string(filepath.Separator), add)
		}
		content, err := os.ReadFile(path)
		f := file{filepath.ToSlash(path), 0o644, content}
		if strings.HasSuffix(path, ".sh") { // file modes are not portable between systems
			f.mode = 0o755
		}
		files = append(files, f)
		return err
	}
	for _, root := range []string{"LICENSE", "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs", "examples",
		"systems/catalogue", "systems/file/python", "systems/file/kit/kit.go", "deploy"} {
		if err := filepath.WalkDir(root, add); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// completions returns the shell completion scripts, which the programs generate themselves.
func completions() (files []file, err error) {
	for _, program := range programs {
		for _, shell := range []string{"bash", "fish", "zsh"} {
			script, err := exec.Command("go", "run", "./cmd/"+program, "completion", shell).Output()
			if err != nil {
				return nil, fmt.Errorf("%s completion %s: %w", program, shell, err)
			}
			files = append(files, file{"completions/" + program + "." + shell, 0o644, script})
		}
	}
	return files, nil
}

// gitVersion returns the version from git describe. Without any tag that is the number in the source, followed by the
// commit's hash if there is a repository.
func gitVersion() (version string, tagged bool) {
	output, err := exec.Command("git", "describe", "--tags", "--dirty").Output()
	if tagged = err == nil; !tagged {
		output, err = exec.Command("git", "describe", "--always", "--dirty").Output()
		output = append([]byte(stamp.Number+"+"), output...)
	}
	if err != nil {
		return stamp.Number, false
	}
	return strings.TrimPrefix(strings.TrimSpace(string(output)), "v"), tagged
}

// epoch returns the modification time for all files: SOURCE_DATE_EPOCH if it is set, and otherwise the commit's time.
func epoch() (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		output, err := exec.Command("git", "log", "-1", "--format=%ct").Output()
		if err != nil {
			return time.Unix(315532800, 0), nil // 1980, the earliest time that zip can store
		}
		text = strings.TrimSpace(string(output))
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %q is not a number of seconds", text)
	}
	return time.Unix(seconds, 0), nil
}
