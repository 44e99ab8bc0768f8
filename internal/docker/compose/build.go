package compose

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/internal/docker/buildcontext"
	"coup/internal/process"
)

// Built describes a project whose images are ready.
type Built struct {
	// Digest identifies the code and the settings. It does not depend on where or when the project was built.
	Digest string

	images map[string]string // by service, for those that run a built image
}

// Build builds the project's images and pulls the missing ones, unless an earlier call has done so. The builder always
// runs, since only it knows whether a base image has changed; its cache supplies the unchanged steps.
func (p *Project) Build(ctx context.Context, o Options, output io.Writer) (*Built, error) {
	if err := p.Check(o); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.built != nil {
		return p.built, nil
	}
	f, err := p.clone()
	if err != nil {
		return nil, err
	}
	b := &building{Project: p, options: o, output: output, file: f, images: map[string]string{},
		contexts: map[string]*buildcontext.Context{}, digests: map[string]string{}}
	defer b.removeStages()
	if err := b.build(ctx); err != nil {
		return nil, err
	}
	if err := b.pull(ctx); err != nil {
		return nil, err
	}
	digest, err := p.identify(ctx, o, b.digests)
	if err != nil {
		return nil, err
	}
	p.built = &Built{Digest: digest, images: b.images}
	return p.built, nil
}

// building is the state of one call of Build.
type building struct {
	*Project
	options Options
	output  io.Writer

	file     File                             // the project as the builder gets it
	contexts map[string]*buildcontext.Context // by the settings of a build
	images   map[string]string                // see Built
	digests  map[string]string                // of the image of each service
	removals []func()
}

func (b *building) removeStages() {
	for _, remove := range b.removals {
		remove()
	}
}

// build builds each distinct image once.
func (b *building) build(ctx context.Context) error {
	var distinct []string
	for _, name := range b.names() {
		if !b.Has(name, "build") {
			continue
		}
		isNew, err := b.prepare(ctx, name)
		if err != nil {
			return fmt.Errorf("build the service %s: %w", name, err)
		}
		if isNew {
			distinct = append(distinct, name)
		}
	}
	if len(distinct) == 0 {
		return nil
	}
	if err := b.checkBases(); err != nil {
		return err
	}
	for _, name := range b.names() { // a service may run the image that another one builds
		for _, builder := range b.names() {
			if !b.Has(name, "build") && b.Has(builder, "build") && b.imageOf(builder) == b.imageOf(name) {
				b.images[name] = b.images[builder]
				b.digests[name] = b.digests[builder]
			}
		}
	}
	return b.run(ctx, "build", append([]string{"--force-rm", "--"}, distinct...)...)
}

// imageOf returns the name of a service's image in the user's project.
func (f File) imageOf(service string) string {
	return strings.TrimSuffix(cmp.Or(text(f.Services[service], "image"), f.Name+"-"+service), ":latest")
}

// prepare identifies the build of a service, and gives its image a name of its own. isNew is false if an earlier
// service has the same image.
func (b *building) prepare(ctx context.Context, name string) (isNew bool, err error) {
	s := b.file.Services[name]
	if dir, isShort := s["build"].(string); isShort {
		s["build"] = object{"context": dir}
	}
	build := child(s, "build")
	delete(build, "tags")
	delete(build, "cache_to")
	settings, err := json.Marshal([]any{build, s["platform"]})
	if err != nil {
		return false, err
	}
	identity := b.relative(string(settings))
	dir := unescape(text(build, "context"))
	c, seen := b.contexts[identity]
	if filepath.IsAbs(dir) && !seen { // otherwise it is a URL
		dockerfile := dockerfileOf(dir, build)
		c, err = buildcontext.Read(ctx, b.options.Patterns, dir, dockerfile, text(build, "dockerfile_inline"))
		if err != nil {
			return false, err
		}
		staged, remove, err := c.Stage()
		if err != nil {
			return false, err
		}
		b.removals = append(b.removals, remove)
		build["context"] = escape(staged)
		if within(dir, dockerfile) {
			relative, _ := filepath.Rel(dir, dockerfile)
			build["dockerfile"] = escape(relative)
		} else if dockerfile != "" {
			build["dockerfile"] = escape(dockerfile)
		}
	}
	b.contexts[identity] = c
	if c != nil {
		identity += c.Digest
	}
	further, _ := build["additional_contexts"].(object)
	for _, key := range slices.Sorted(maps.Keys(further)) {
		if dir := unescape(text(further, key)); filepath.IsAbs(dir) {
			other, err := buildcontext.Read(ctx, b.options.Patterns, dir, "", "")
			if err != nil {
				return false, err
			}
			identity += other.Digest
		}
	}
	b.digests[name] = fmt.Sprintf("%x", sha256.Sum256([]byte(identity)))
	keepsName := slices.Contains(b.options.Shared, b.imageOf(name))
	b.images[name] = buildcontext.Tag(b.digests[name])
	if keepsName {
		b.images[name] = b.imageOf(name)
	}
	s["image"] = b.images[name]
	if !keepsName {
		addLabels(build, map[string]string{buildcontext.Label: "compose/" + name})
	}
	return !seen || keepsName, nil
}

// dockerfileOf returns the absolute path of a build's Dockerfile, or "" if the Compose file contains it.
func dockerfileOf(dir string, build object) string {
	if build["dockerfile_inline"] != nil {
		return ""
	}
	path := cmp.Or(unescape(text(build, "dockerfile")), "Dockerfile")
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// checkBases returns an error if a Dockerfile starts from an image that the project builds. That image gets another
// name, so the build would use whatever the user had built last.
func (b *building) checkBases() error {
	for _, name := range b.names() {
		image := b.imageOf(name)
		if !b.Has(name, "build") || slices.Contains(b.options.Shared, image) {
			continue
		}
		use := regexp.MustCompile(`(?im)^\s*FROM\s+(?:--\S+\s+)*` + regexp.QuoteMeta(image) + `(?::latest)?(?:\s|$)`)
		stage := regexp.MustCompile(`(?im)\sAS\s+` + regexp.QuoteMeta(image) + `\s*$`)
		for _, c := range b.contexts {
			if c != nil && use.MatchString(c.Recipe) && !stage.MatchString(c.Recipe) {
				return refusal(image, "a Dockerfile refers to the image %s of the service %s by its name", image, name)
			}
		}
	}
	return nil
}

// pull pulls the missing images of the services that build none, and identifies them all.
func (b *building) pull(ctx context.Context) error {
	known := map[string]string{}
	for _, name := range b.names() {
		image := text(b.Services[name], "image")
		if b.images[name] != "" || image == "" {
			continue
		}
		if known[image] == "" {
			content, err := imageContent(ctx, image)
			if err != nil || text(b.Services[name], "pull_policy") == "always" {
				if err := b.run(ctx, "pull", "--", name); err != nil {
					return err
				}
				if content, err = imageContent(ctx, image); err != nil {
					return err
				}
			}
			known[image] = content
		}
		b.digests[name] = known[image]
	}
	return nil
}

// imageContent returns the layers of an image and its start command. Unlike its ID, they have no creation time.
func imageContent(ctx context.Context, image string) (string, error) {
	const format = `{{json .RootFS.Layers}} {{json .Config}}`
	printed, err := exec.CommandContext(ctx, "docker", "image", "inspect", "--format", format, "--", image).Output()
	if err != nil {
		return "", fmt.Errorf("docker image inspect %s: %w", image, err)
	}
	layers, config, _ := strings.Cut(string(printed), " ")
	var start struct{ Entrypoint, Cmd, Env []string }
	err = json.Unmarshal([]byte(config), &start)
	return fmt.Sprintf("%s %q", layers, start), err
}

func (b *building) run(ctx context.Context, verb string, arguments ...string) error {
	c, err := b.tool.commandOn(ctx, b.file, b.output, append([]string{verb}, arguments...)...)
	if err == nil {
		err = process.RunBuild(c)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", strings.Join(b.tool.words, " "), verb, err)
	}
	return nil
}
