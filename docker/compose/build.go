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

	"coup/docker/buildcontext"
	"coup/internal/process"
)

// Built describes a project whose images are ready.
type Built struct {
	// Digest identifies the code and the settings. It does not depend on where or when the project was built.
	Digest string

	images map[string]string // by service, for those that run a built image
}

// Build builds the project's images and pulls the missing ones, unless an earlier call has done so.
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
		inputs: map[string]input{}, digests: map[string]string{}}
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

	file     File              // the project as the builder gets it
	inputs   map[string]input  // by the settings of a build
	images   map[string]string // see Built
	digests  map[string]string // of the image of each service
	removals []func()
}

func (b *building) removeStages() {
	for _, remove := range b.removals {
		remove()
	}
}

// build builds each missing image once.
func (b *building) build(ctx context.Context) error {
	var distinct []string
	for _, name := range b.names() {
		if !b.Has(name, "build") {
			continue
		}
		needed, err := b.prepare(ctx, name)
		if err != nil {
			return fmt.Errorf("build the service %s: %w", name, err)
		}
		if needed {
			distinct = append(distinct, name)
		}
	}
	if err := b.checkBases(); err != nil {
		return err
	}
	b.shareBuilds()
	if len(distinct) == 0 {
		return nil
	}
	if err := b.run(ctx, "build", append([]string{"--force-rm", "--"}, distinct...)...); err != nil {
		return err
	}
	for _, in := range b.inputs {
		if in.reusable && in.kept == "" {
			in.context.Keep(ctx, in.digest)
		}
	}
	return nil
}

// shareBuilds gives the new image to each service that runs the image of another one.
func (b *building) shareBuilds() {
	for _, name := range b.names() {
		for _, builder := range b.names() {
			if !b.Has(name, "build") && b.Has(builder, "build") && slices.Contains(b.imagesOf(builder), b.imagesOf(name)[0]) {
				b.images[name] = b.images[builder]
				b.digests[name] = b.digests[builder]
			}
		}
	}
}

// imagesOf returns the names that a service's image may have in the user's project. The default name depends on the
// version of Compose that built it.
func (f File) imagesOf(service string) []string {
	if image := text(f.Services[service], "image"); image != "" {
		return []string{strings.TrimSuffix(image, ":latest")}
	}
	return []string{f.Name + "-" + service, f.Name + "_" + service}
}

// sharedImage returns the name under which the user allows a service's image to be replaced, or "".
func (b *building) sharedImage(service string) string {
	for _, image := range b.imagesOf(service) {
		if slices.Contains(b.options.Shared, image) {
			return image
		}
	}
	return ""
}

// prepare identifies the build of a service, and gives its image a name of its own. needed is false if that image
// exists, or if an earlier service has the same.
func (b *building) prepare(ctx context.Context, name string) (needed bool, err error) {
	s := b.file.Services[name]
	if dir, isShort := s["build"].(string); isShort {
		s["build"] = object{"context": dir}
	}
	build := child(s, "build")
	delete(build, "tags")
	delete(build, "cache_to")
	encoded, err := json.Marshal([]any{build, s["platform"]})
	if err != nil {
		return false, err
	}
	settings := b.relative(string(encoded))
	in, seen := b.inputs[settings]
	if !seen {
		if in, err = b.readInput(ctx, settings, build); err != nil {
			return false, err
		}
		b.inputs[settings] = in
	}
	b.digests[name] = in.digest
	b.images[name] = cmp.Or(in.kept, buildcontext.Tag(in.digest))
	needed = !seen && in.kept == ""
	if image := b.sharedImage(name); image != "" {
		b.images[name] = image
		needed = true
	} else {
		addLabels(build, map[string]string{buildcontext.Label: "compose/" + name})
	}
	s["image"] = b.images[name]
	if needed && in.context != nil {
		err = b.stage(in.context, build)
	}
	return needed, err
}

// An input is everything that goes into one build.
type input struct {
	context  *buildcontext.Context // nil for a URL
	digest   string
	reusable bool   // a later run may use its image
	kept     string // the image that an earlier run has built from it, if any
}

func (b *building) readInput(ctx context.Context, settings string, build object) (in input, err error) {
	identity := settings
	if dir := unescape(text(build, "context")); filepath.IsAbs(dir) {
		inline := text(build, "dockerfile_inline")
		in.context, err = buildcontext.Read(ctx, b.options.Patterns, dir, dockerfileOf(build), inline)
		if err != nil {
			return in, err
		}
		identity += in.context.Digest
	}
	further, _ := build["additional_contexts"].(object)
	for _, key := range slices.Sorted(maps.Keys(further)) {
		if dir := unescape(text(further, key)); filepath.IsAbs(dir) {
			other, err := buildcontext.Read(ctx, b.options.Patterns, dir, "", "")
			if err != nil {
				return in, err
			}
			identity += other.Digest
		}
	}
	in.digest = fmt.Sprintf("%x", sha256.Sum256([]byte(identity)))
	in.reusable = in.context != nil && !b.readsMore(build)
	if in.reusable {
		in.kept = in.context.Kept(ctx, in.digest)
	}
	if in.kept != "" {
		fmt.Fprintf(b.output, "The image %s is up to date.\n", in.kept)
	}
	return in, nil
}

// readsMore reports whether the result of a build may change although its input does not. A shared image may be a base
// that is about to be built.
func (b *building) readsMore(build object) bool {
	isSet := func(key string) bool { return build[key] != nil }
	sharesImage := func(service string) bool { return b.sharedImage(service) != "" }
	return slices.ContainsFunc([]string{"additional_contexts", "no_cache", "pull", "secrets", "ssh"}, isSet) ||
		slices.ContainsFunc(b.names(), sharesImage)
}

// stage makes a build read its context without coup's results.
func (b *building) stage(c *buildcontext.Context, build object) error {
	staged, remove, err := c.Stage()
	if err != nil {
		return err
	}
	b.removals = append(b.removals, remove)
	dir := unescape(text(build, "context"))
	dockerfile := dockerfileOf(build)
	if within(dir, dockerfile) {
		dockerfile, _ = filepath.Rel(dir, dockerfile)
	}
	if dockerfile != "" {
		build["dockerfile"] = escape(dockerfile)
	}
	build["context"] = escape(staged)
	return nil
}

// dockerfileOf returns the absolute path of a build's Dockerfile, or "" if the Compose file contains it.
func dockerfileOf(build object) string {
	if build["dockerfile_inline"] != nil {
		return ""
	}
	path := cmp.Or(unescape(text(build, "dockerfile")), "Dockerfile")
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(unescape(text(build, "context")), path)
}

// checkBases returns an error if a Dockerfile starts from an image that the project builds. That image gets another
// name, so the build would use whatever the user had built last.
func (b *building) checkBases() error {
	for _, name := range b.names() {
		for _, image := range b.imagesOf(name) {
			if b.Has(name, "build") && image != b.sharedImage(name) && b.isBase(image) {
				return refusal(image, "a Dockerfile refers to the image %s of the service %s by its name", image, name)
			}
		}
	}
	return nil
}

// isBase reports whether a Dockerfile of the project starts from an image, or copies from it.
func (b *building) isBase(image string) bool {
	use := regexp.MustCompile(`(?im)(?:^\s*FROM\s+(?:--\S+\s+)*|\bfrom=)` + regexp.QuoteMeta(image) +
		`(?::latest)?(?:[\s,]|$)`)
	stage := regexp.MustCompile(`(?im)\sAS\s+` + regexp.QuoteMeta(image) + `\s*$`)
	for _, in := range b.inputs {
		if c := in.context; c != nil && use.MatchString(c.Recipe) && !stage.MatchString(c.Recipe) {
			return true
		}
	}
	return false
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
