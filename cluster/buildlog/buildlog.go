// Package buildlog keeps the output of the commands that build a system, and quotes it when one fails.
//
// A build happens before its run has a directory. The run copies the log of a successful build. A failed build has no
// run, so its log goes to the directory "builds" among the results.
package buildlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/secret"
)

// Name is the name of the log in a run's directory.
const Name = "build.log"

// maxSize is the number of bytes that a log keeps, from its end.
const maxSize = 64 << 20

type resultsKey struct{}

// WithResults returns a context that tells builds about the results directories, the run's own first.
func WithResults(ctx context.Context, dirs ...string) context.Context {
	return context.WithValue(ctx, resultsKey{}, slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" }))
}

// Results returns the directories that were passed to [WithResults].
func Results(ctx context.Context) []string {
	dirs, _ := ctx.Value(resultsKey{}).([]string)
	return dirs
}

// A Log holds the output of all commands that build one system.
type Log struct{ all process.Tail }

// New returns an empty log.
func New() *Log { return &Log{process.Tail{Size: maxSize}} }

// Bytes returns the content of the log, which may be nil.
func (l *Log) Bytes() []byte {
	if l == nil {
		return nil
	}
	return []byte(secret.Redact(l.all.String()))
}

// Record calls build with a writer for its output, of which report gets the latest line. If build fails, the error
// quotes the output and names a file that has the whole log.
func (l *Log) Record(ctx context.Context, report func(line string), build func(output io.Writer) error) error {
	var latest process.Tail
	err := build(io.MultiWriter(&l.all, &latest, progress(report)))
	if err == nil || ctx.Err() != nil || errors.Is(err, process.ErrInterrupted) || latest.String() == "" {
		return err
	}
	err = fmt.Errorf("%w:\n%s", err, Excerpt(latest.String()))
	path, unsaved := l.save(ctx)
	if unsaved != nil {
		return fmt.Errorf("%w\nThe whole output could not be saved: %w", err, unsaved)
	}
	return fmt.Errorf("%w\nThe whole output is in %s", err, path)
}

type progress func(line string)

func (report progress) Write(p []byte) (int, error) {
	if line := format.LastLine(printable(string(p))); line != "" {
		report(line)
	}
	return len(p), nil
}

func (l *Log) save(ctx context.Context) (path string, err error) {
	dir := os.TempDir()
	if results := Results(ctx); len(results) > 0 {
		dir = filepath.Join(results[0], "builds")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	file, err := os.CreateTemp(dir, "build-"+time.Now().UTC().Format("20060102-150405")+"-*.log")
	if err != nil {
		return "", err
	}
	_, err = file.Write(l.Bytes())
	return file.Name(), errors.Join(err, file.Close())
}

var (
	// controls matches terminal escape sequences, and control characters other than tabs and newlines.
	controls = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f]`)
	// diagnostic matches a compiler's message.
	diagnostic = regexp.MustCompile(`\.\w+:\d+(:\d+)?: |(?i:\berror(\[\w+\])?:|\[error\]|\bpanic:|\bfatal\b)`)
)

func printable(text string) string {
	return controls.ReplaceAllString(strings.ToValidUTF8(text, "?"), "")
}

// Excerpt returns the last lines of a command's output, indented. The first diagnostics before them are included,
// because build tools print a lot after the error that stopped them.
func Excerpt(output string) string {
	const lastLines, diagnostics = 10, 5
	lines := strings.Split(secret.Redact(printable(output)), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
	split := max(0, len(lines)-lastLines)
	var quoted []string
	for _, line := range lines[:split] {
		if len(quoted) < diagnostics && diagnostic.MatchString(line) {
			quoted = append(quoted, line)
		}
	}
	if split > len(quoted) {
		quoted = append(quoted, "...")
	}
	quoted = append(quoted, lines[split:]...)
	for i, line := range quoted {
		quoted[i] = fmt.Sprintf("    %.300s", line)
	}
	return strings.Join(quoted, "\n")
}
