package compose

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/docker/buildcontext"
)

// identify returns Built.Digest, given the digest of each service's image.
func (p *Project) identify(ctx context.Context, o Options, images map[string]string) (string, error) {
	digest := sha256.New()
	var mounted []mount
	for _, name := range p.names() {
		settings := []any{name, images[name], p.Replicas(name)}
		for _, key := range []string{"command", "entrypoint", "environment", "working_dir"} {
			settings = append(settings, p.Services[name][key])
		}
		encoded, err := json.Marshal(settings)
		if err != nil {
			return "", err
		}
		fmt.Fprintln(digest, p.withoutName(p.relative(string(encoded))))
		for _, m := range p.mountsOf(name) {
			if m.kind == "bind" && (o.Data == "" || !within(o.Data, m.target)) && !p.sharesPath(o.Shared, m.source) {
				mounted = append(mounted, m)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.Configs)) {
		fmt.Fprintf(digest, "%q\n", text(p.Configs, name, "content"))
		mounted = append(mounted, mount{source: unescape(text(p.Configs, name, "file")), readOnly: true})
	}
	root := p.checkout(ctx)
	seen := map[string]bool{}
	for _, m := range mounted {
		if seen[m.source] || !within(root, m.source) { // other files, such as /etc/localtime, belong to the machine
			continue
		}
		seen[m.source] = true
		if err := describeMount(ctx, digest, m); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil)), nil
}

// checkout returns the root of the git working tree that has the project, or else the project's directory.
func (p *Project) checkout(ctx context.Context) string {
	up, _ := exec.CommandContext(ctx, "git", "-C", p.tool.dir, "rev-parse", "--show-cdup").Output()
	return filepath.Join(p.tool.dir, strings.TrimSpace(string(up)))
}

// relative removes the place of the checkout from the paths in a text.
func (p *Project) relative(text string) string {
	up := "."
	for dir := p.tool.dir; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		text = strings.NewReplacer(`"`+dir+`"`, `"`+up+`"`, `"`+dir+"/", `"`+up+"/").Replace(text)
		up += "/.."
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
			break
		}
	}
	return text
}

// withoutName removes the project's name, which is usually that of the checkout, from the host names in a text.
func (p *Project) withoutName(text string) string {
	return regexp.MustCompile(`\b`+regexp.QuoteMeta(p.Name)+`([-_][\w.-]+[-_]\d)`).ReplaceAllString(text, "$1")
}

// describeMount writes the code in a bind mount to a digest. A writable directory may hold the data of the user's own
// servers, so only its programs and the files that git tracks count.
func describeMount(ctx context.Context, digest io.Writer, m mount) error {
	source, err := filepath.EvalSymlinks(m.source)
	if err != nil {
		return nil // it starts empty
	}
	tracked := map[string]bool{".": true}
	if !m.readOnly {
		listed, _ := exec.CommandContext(ctx, "git", "-C", source, "ls-files", "-z").Output() // there may be no checkout
		for name := range strings.SplitSeq(string(listed), "\x00") {
			tracked[filepath.FromSlash(name)] = true
		}
	}
	return filepath.WalkDir(source, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // only the containers may be able to read it
		}
		if entry.IsDir() && buildcontext.IsResults(ctx, path) {
			return fs.SkipDir
		}
		name, _ := filepath.Rel(source, path)
		if info, err := entry.Info(); err == nil && (m.readOnly || tracked[name] || info.Mode()&0o100 != 0) {
			_ = buildcontext.Describe(digest, path, name)
		}
		return ctx.Err()
	})
}
