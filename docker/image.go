package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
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
	program      []byte   // an executable for the Docker host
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
	tag := i.tag()
	_, err := c.ImageInspect(ctx, tag)
	if errdefs.IsNotFound(err) {
		progress("loading the image %s", tag)
		err = i.load(ctx, c, tag)
	}
	if err != nil {
		return "", err
	}
	markUsed(ctx, c, tag)
	return tag, nil
}

func (i image) load(ctx context.Context, c *client.Client, tag string) error {
	archive, err := i.archive(tag)
	if err != nil {
		return err
	}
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
func (i image) tag() string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q %s\n", i.command, i.architecture)
	hash.Write(i.program)
	return fmt.Sprintf("coup/%s:%x", i.name, hash.Sum(nil)[:8])
}

// archive returns the image, with the given tag, in the input format of `docker load`.
func (i image) archive(tag string) (io.Reader, error) {
	layer, err := pack(file{strings.TrimPrefix(i.command[0], "/"), 0o755, i.program})
	if err != nil {
		return nil, err
	}
	config, err := json.Marshal(oci.Image{
		OS: "linux", Architecture: i.architecture,
		Config: oci.ImageConfig{Entrypoint: i.command, Labels: map[string]string{
			labelImage: i.name, labelProgram: digest.FromBytes(i.program).Encoded()}},
		RootFS:  oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(layer)}},
		History: []oci.History{{CreatedBy: "coup"}},
	})
	if err != nil {
		return nil, err
	}
	configName := digest.FromBytes(config).Encoded() + ".json"
	manifest, err := json.Marshal([]struct {
		Config   string
		RepoTags []string
		Layers   []string
	}{{configName, []string{tag}, []string{"layer.tar"}}})
	if err != nil {
		return nil, err
	}
	all, err := pack(file{"manifest.json", 0o644, manifest}, file{configName, 0o644, config},
		file{"layer.tar", 0o644, layer})
	return bytes.NewReader(all), err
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
	for _, f := range files {
		// The writer infers the entry's type from its name.
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	err := w.Close() // writes the end of the archive
	return packed.Bytes(), err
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
			tags = append(tags, i.tag())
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
