package buildcontext

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

var (
	stageLine = regexp.MustCompile(`(?im)^[ \t]*FROM[ \t]+(?:--\S+[ \t]+)*(\S+)(?:[ \t]+AS[ \t]+(\S+))?`)
	// fromOption matches the source of COPY --from and of RUN --mount, unless that is the number of a stage.
	fromOption = regexp.MustCompile(`[-,=]from=([^\s,]*[^\s,\d][^\s,]*)`)
	download   = regexp.MustCompile(`(?im)^[ \t]*ADD[ \t].*(://|git@|\$)`)
)

// basesOf returns the images that a Dockerfile reads. known is false if only the builder can tell what it reads besides
// its context.
func basesOf(dockerfile string) (images []string, known bool) {
	dockerfile = continuation.ReplaceAllString(dockerfile, "")
	stages := []string{"scratch"}
	add := func(name string) {
		if !slices.Contains(stages, strings.ToLower(name)) {
			images = append(images, name)
		}
	}
	for _, line := range stageLine.FindAllStringSubmatch(dockerfile, -1) {
		add(line[1])
		stages = append(stages, strings.ToLower(line[2]))
	}
	for _, option := range fromOption.FindAllStringSubmatch(dockerfile, -1) {
		add(option[1])
	}
	hasVariable := strings.Contains(strings.Join(images, ""), "$")
	return images, !hasVariable && !download.MatchString(dockerfile) && !unusual.MatchString(dockerfile)
}

// Kept returns the name of the image that an earlier build has made from the same input and base images, or "".
// digest identifies the context and the settings of the build.
func (c *Context) Kept(ctx context.Context, digest string) string {
	name := c.keptName(ctx, digest)
	if name == "" {
		return ""
	}
	// Setting the name again also records the use, so that no other run removes the image as an old one.
	if exec.CommandContext(ctx, "docker", "tag", name, name).Run() != nil {
		return ""
	}
	return name
}

// Keep lets later runs reuse the image [Tag](digest), unless the user has edited the context during its build.
func (c *Context) Keep(ctx context.Context, digest string) {
	name := c.keptName(ctx, digest)
	if name == "" {
		return
	}
	if now, err := c.readAgain(ctx); err == nil && now.Digest == c.Digest {
		_ = exec.CommandContext(ctx, "docker", "tag", Tag(digest), name).Run() // the next run would build it again
	}
}

// keptName returns "" if the base images are unknown, as when the builder has them only in its own cache.
func (c *Context) keptName(ctx context.Context, digest string) string {
	bases, known := basesOf(c.Recipe)
	if !known {
		return ""
	}
	var ids []byte
	if len(bases) > 0 {
		arguments := append([]string{"image", "inspect", "--format", "{{.Id}}", "--"}, bases...)
		var err error
		if ids, err = exec.CommandContext(ctx, "docker", arguments...).Output(); err != nil {
			return ""
		}
	}
	return Tag(fmt.Sprintf("%x", sha256.Sum256(append(ids, digest...))))
}
