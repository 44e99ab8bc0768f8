package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"runtime"
)

// An image describes a container image of one layer.
type image struct {
	name       string
	entryPoint string // empty for none
	files      []imageFile
}

// An imageFile is a copy of the file source, a symbolic link to link, or else a file that contains text.
type imageFile struct{ path, source, link, text string }

// programImage returns an image that contains only a static program.
func programImage(name, path, program string) image {
	return image{name: name, entryPoint: path, files: []imageFile{{path: path, source: program}}}
}

// load makes an image available to the cluster's pods, and replaces any image of the same name.
func (c cluster) load(i image) error {
	archive, err := i.archive()
	if err != nil {
		return err
	}
	ctr := exec.Command("ctr", "--address", c.path("containerd.sock"), "--namespace", "k8s.io", "images", "import", "-")
	ctr.Stdin = bytes.NewReader(archive)
	_, err = output(ctr)
	return err
}

// archive returns the image in the format of `docker save`.
func (i image) archive() ([]byte, error) {
	layer, err := pack(i.files)
	if err != nil {
		return nil, err
	}
	config := map[string]any{"Env": []string{"PATH=/usr/local/bin:/usr/bin:/bin"}}
	if i.entryPoint != "" {
		config["Entrypoint"] = []string{i.entryPoint}
	}
	description, err := json.Marshal(map[string]any{"os": "linux", "architecture": runtime.GOARCH, "config": config,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}}})
	if err != nil {
		return nil, err
	}
	manifest := fmt.Sprintf(`[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, i.name)
	return pack([]imageFile{{path: "manifest.json", text: manifest}, {path: "config.json", text: string(description)},
		{path: "layer.tar", text: string(layer)}})
}

// pack returns a tar archive of the files and their directories, which every user can read and execute. If a path is
// repeated, its first file counts.
func pack(files []imageFile) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	written := map[string]bool{".": true}
	var add func(header tar.Header, content []byte) error
	add = func(header tar.Header, content []byte) error {
		if written[header.Name] {
			return nil
		}
		written[header.Name] = true
		if err := add(tar.Header{Name: path.Dir(header.Name), Typeflag: tar.TypeDir}, nil); err != nil {
			return err
		}
		header.Mode, header.Size = 0o755, int64(len(content))
		if err := w.WriteHeader(&header); err != nil {
			return err
		}
		_, err := w.Write(content)
		return err
	}
	for _, f := range files {
		header, content := tar.Header{Name: path.Join(".", f.path)}, []byte(f.text)
		var err error
		if f.link != "" {
			header.Typeflag, header.Linkname = tar.TypeSymlink, f.link
		} else if f.source != "" {
			content, err = os.ReadFile(f.source)
		}
		if err == nil {
			err = add(header, content)
		}
		if err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return archive.Bytes(), err
}
