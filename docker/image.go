package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"coup/docker/agent"
	"coup/internal/process"
)

// An image contains one static program and nothing else. Coup builds it directly in the archive format of `docker
// save`, which daemons load without a builder. The same content always gets the same ID.
type image struct {
	name         string   // the tag is coup/<name>:<hash of the content>
	program      string   // the path of an executable for the Docker host
	architecture string   // its architecture, as a GOARCH value
	command      []string // the entry point; the first word is the program's path in the image
}

// imageOfNode returns the image for raftnode, and imageOfAgent the image for coup's own binary. If binary does not run
// on the given architecture, they use a cross-compiled one next to it; see programFor.
func imageOfNode(binary, architecture string) (image, error) {
	program, err := programFor(binary, architecture)
	return image{name: "raftnode", program: program, architecture: architecture, command: []string{"/raftnode"}}, err
}

func imageOfAgent(binary, architecture string) (image, error) {
	program, err := programFor(binary, architecture)
	return image{name: "agent", program: program, architecture: architecture, command: agentCommand}, err
}

// agentImage returns the image that helpers run.
func (e Environment) agentImage(architecture string) (image, error) {
	program, err := e.agentProgram()
	if err != nil {
		return image{}, err
	}
	return imageOfAgent(program, architecture)
}

func (e Environment) agentProgram() (string, error) {
	if e.Agent != "" {
		return e.Agent, nil
	}
	return os.Executable()
}

// agentCommand runs agent.Main in a helper.
var agentCommand = []string{"/coup", agent.Command}

// ensure loads the image unless the daemon already has it, and returns its tag.
func (i image) ensure(ctx context.Context, c *client.Client, progress func(string, ...any)) (string, error) {
	program, err := i.open()
	if err != nil {
		return "", err
	}
	defer program.Close()
	tag := program.tag()
	_, err = c.ImageInspect(ctx, tag)
	if errdefs.IsNotFound(err) {
		progress("loading the image %s", tag)
		err = program.load(ctx, c)
	}
	if err != nil {
		return "", err
	}
	markUsed(ctx, c, tag)
	return tag, nil
}

// An openImage is an image whose program has been opened, so that a rebuild of that program does not change it. It is
// streamed, because every cluster would otherwise hold several copies of coup's binary in memory.
type openImage struct {
	image
	*os.File
	size   int64
	digest digest.Digest // of the program
}

func (i image) open() (*openImage, error) {
	program, err := os.Open(i.program)
	if err != nil {
		return nil, err
	}
	digester := digest.Canonical.Digester()
	size, err := io.Copy(digester.Hash(), program)
	if err != nil {
		return nil, errors.Join(err, program.Close())
	}
	return &openImage{image: i, File: program, size: size, digest: digester.Digest()}, nil
}

func (i *openImage) load(ctx context.Context, c *client.Client) error {
	tag := i.tag()
	archive, sink := io.Pipe()
	defer archive.Close()
	go func() { sink.CloseWithError(i.writeArchive(sink)) }()
	loaded, err := c.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		return fmt.Errorf("docker: load %s: %w", tag, err)
	}
	defer loaded.Close()
	var answer process.Tail
	_, err = io.Copy(&answer, loaded)
	if err == nil {
		// The daemon sends its status before it has read the archive, and reports errors only in the response body.
		_, err = c.ImageInspect(ctx, tag)
	}
	if err != nil {
		return fmt.Errorf("docker: load %s: %w: %s", tag, err, answer.String())
	}
	return nil
}

// tag returns a tag derived from the image's content.
func (i *openImage) tag() string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%q %s %s", i.command, i.architecture, i.digest))
	return fmt.Sprintf("coup/%s:%x", i.name, hash[:8])
}

// writeLayer writes the tar archive that holds the program.
func (i *openImage) writeLayer(to io.Writer) error {
	w := tar.NewWriter(to)
	name := strings.TrimPrefix(i.command[0], "/")
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: i.size}); err != nil {
		return err
	}
	if _, err := io.Copy(w, io.NewSectionReader(i.File, 0, i.size)); err != nil {
		return err
	}
	return w.Close()
}

// A byteCount is a Writer that counts.
type byteCount int64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

// writeArchive writes the image in the input format of `docker load`.
func (i *openImage) writeArchive(to io.Writer) error {
	layer := digest.Canonical.Digester()
	var layerSize byteCount
	if err := i.writeLayer(io.MultiWriter(layer.Hash(), &layerSize)); err != nil {
		return err
	}
	config, err := json.Marshal(oci.Image{
		OS: "linux", Architecture: i.architecture,
		Config: oci.ImageConfig{Entrypoint: i.command, Labels: map[string]string{
			labelImage: i.name, labelProgram: i.digest.Encoded()}},
		RootFS:  oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{layer.Digest()}},
		History: []oci.History{{CreatedBy: "coup"}},
	})
	if err != nil {
		return err
	}
	configName := digest.FromBytes(config).Encoded() + ".json"
	manifest, err := json.Marshal([]struct {
		Config   string
		RepoTags []string
		Layers   []string
	}{{configName, []string{i.tag()}, []string{"layer.tar"}}})
	if err != nil {
		return err
	}
	w := tar.NewWriter(to)
	if err := writeFiles(w, file{"manifest.json", 0o644, manifest}, file{configName, 0o644, config}); err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: "layer.tar", Mode: 0o644, Size: int64(layerSize)}); err != nil {
		return err
	}
	if err := i.writeLayer(w); err != nil {
		return err
	}
	return w.Close()
}

// A file is an entry of a tar archive. A name that ends in a slash denotes a directory.
type file struct {
	name    string
	mode    int64
	content []byte
}

func pack(files ...file) ([]byte, error) {
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	if err := writeFiles(w, files...); err != nil {
		return nil, err
	}
	err := w.Close() // writes the end of the archive
	return packed.Bytes(), err
}

func writeFiles(w *tar.Writer, files ...file) error {
	for _, f := range files {
		// The writer infers the entry's type from its name.
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content))}); err != nil {
			return err
		}
		if _, err := w.Write(f.content); err != nil {
			return err
		}
	}
	return nil
}

// RemoveImages removes any images built from these binaries, and coup's untagged images. It keeps images that a
// container uses.
func RemoveImages(ctx context.Context, binaries ...string) error {
	c, err := dial(ctx)
	if err != nil {
		return err
	}
	architecture, err := architectureOf(ctx, c)
	if err != nil {
		return err
	}
	var tags []string
	for _, binary := range binaries {
		for _, of := range []func(string, string) (image, error){imageOfNode, imageOfAgent} {
			i, err := of(binary, architecture)
			if err != nil {
				return err
			}
			program, err := i.open()
			if err != nil {
				return err
			}
			tags = append(tags, program.tag())
			_ = program.Close() // it was only read
		}
	}
	_, err = removeImages(ctx, c, false, func(names []string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			// Podman prefixes tags with "localhost/". An untagged image is listed by its ID.
			return slices.Contains(tags, strings.TrimPrefix(name, "localhost/")) || !strings.Contains(name, "/")
		})
	})
	return err
}
