package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// tarArchive returns a gzipped tar archive of files, with prefix prepended to each name.
func tarArchive(prefix string, files []file, made time.Time) ([]byte, error) {
	plain, err := packed(prefix, files, made)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

func packed(prefix string, files []file, made time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		header := tar.Header{Typeflag: tar.TypeReg, Name: prefix + f.name, Mode: f.mode, Size: int64(len(f.content)),
			ModTime: made}
		if f.content == nil {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	err := w.Close() // writes the archive's trailer
	return out.Bytes(), err
}

// zipArchive returns a zip archive with the files in one directory.
func zipArchive(folder string, files []file, made time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range files {
		part, err := w.CreateHeader(&zip.FileHeader{Name: folder + "/" + f.name, Method: zip.Deflate, Modified: made.UTC()})
		if err != nil {
			return nil, err
		}
		if _, err := part.Write(f.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// image returns an archive for `docker load` and `podman load`. The image holds both programs, /tmp and a working
// directory.
func image(version, architecture string, files []file, made time.Time) ([]byte, error) {
	inside := []file{{"tmp/", 0o1777, nil}, {"work/", 0o1777, nil}}
	for _, f := range files {
		if f.isProgram() {
			inside = append(inside, f)
		}
	}
	layer, err := packed("", inside, made)
	if err != nil {
		return nil, err
	}
	created := made.UTC()
	config, err := json.Marshal(oci.Image{
		Created: &created,
		OS:      "linux", Architecture: architecture,
		Config: oci.ImageConfig{Entrypoint: []string{"/coup"}, WorkingDir: "/work", Env: []string{"PATH=/"}},
		RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(layer)}},
	})
	if err != nil {
		return nil, err
	}
	name := digest.FromBytes(config).Encoded() + ".json"
	manifest, err := json.Marshal([]map[string]any{{
		"Config": name, "RepoTags": []string{"coup/coup:" + imageTag(version)}, "Layers": []string{"layer.tar"},
	}})
	if err != nil {
		return nil, err
	}
	return tarArchive("", []file{{"manifest.json", 0o644, manifest}, {name, 0o644, config}, {"layer.tar", 0o644, layer}}, made)
}

// debian returns a Debian package that installs the files in their standard locations. The package is an ar archive of
// the format version, the control fields and the files.
func debian(version, architecture string, files []file, made time.Time) ([]byte, error) {
	var inside []file
	folders := map[string]bool{}
	size := 0
	for _, f := range files {
		size += len(f.content)
		f.name = installPath(f)
		for at, letter := range f.name { // dpkg creates only the directories that the package lists
			if folder := f.name[:at+1]; letter == '/' && !folders[folder] {
				folders[folder] = true
				inside = append(inside, file{folder, 0o755, nil})
			}
		}
		inside = append(inside, f)
	}
	data, err := tarArchive("./", inside, made)
	if err != nil {
		return nil, err
	}
	fields := fmt.Sprintf(`Package: coup
Version: %s
Architecture: %s
Maintainer: The coup authors <coup@localhost>
Installed-Size: %d
Section: devel
Priority: optional
Description: verification suite for replicated systems
 coup starts a cluster, runs a workload on it while it injects faults, and
 checks the recorded history. raftnode is the Raft node that it tests.
`, version, architecture, (size+1023)/1024)
	control, err := tarArchive("./", []file{{"control", 0o644, []byte(fields)}}, made)
	if err != nil {
		return nil, err
	}
	out := bytes.NewBufferString("!<arch>\n")
	for _, part := range []file{{"debian-binary", 0o644, []byte("2.0\n")}, {"control.tar.gz", 0o644, control},
		{"data.tar.gz", 0o644, data}} {
		fmt.Fprintf(out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n", part.name, made.Unix(), 0, 0, "100644", len(part.content))
		out.Write(part.content)
		if len(part.content)%2 == 1 {
			out.WriteByte('\n')
		}
	}
	return out.Bytes(), nil
}

// installPath returns the path at which the Debian package installs a file.
func installPath(f file) string {
	script, completes := strings.CutPrefix(f.name, "completions/")
	program, shell, _ := strings.Cut(script, ".")
	switch {
	case f.isProgram():
		return "usr/bin/" + f.name
	case f.name == "LICENSE":
		return "usr/share/doc/coup/copyright"
	case !completes:
		return "usr/share/doc/coup/" + f.name
	case shell == "bash":
		return "usr/share/bash-completion/completions/" + program
	case shell == "zsh":
		return "usr/share/zsh/vendor-completions/_" + program
	}
	return "usr/share/fish/vendor_completions.d/" + script
}

// debianVersion converts a version so that dpkg sorts it correctly: 1.2-rc1 before 1.2, and later commits after their
// tag. Versions without a number sort by commit time, and before all others.
func debianVersion(version string, tagged bool, made time.Time) string {
	version = strings.TrimPrefix(version, "v")
	plain := func(text string) string { return strings.ReplaceAll(text, "-", ".") }
	if !tagged || version == "" || version[0] < '0' || version[0] > '9' {
		return "0~git" + made.UTC().Format("20060102150405") + "." + plain(version)
	}
	version, dirty := strings.CutSuffix(version, "-dirty")
	version, build, _ := strings.Cut(behindTag.ReplaceAllString(version, "+$1.$2"), "+")
	if dirty {
		build = strings.TrimPrefix(build+".dirty", ".")
	}
	if number, before, found := strings.Cut(version, "-"); found {
		version = number + "~" + plain(before)
	}
	if build != "" {
		version += "+" + plain(build)
	}
	return version
}

// behindTag matches the suffix that git describe appends to a tag: the number of later commits and the last commit's
// hash.
var behindTag = regexp.MustCompile(`-(\d+)-(g[0-9a-f]+)$`)

// imageTag converts a version to a valid image tag.
func imageTag(version string) string {
	return strings.NewReplacer("+", "-", "~", "-").Replace(version)
}
