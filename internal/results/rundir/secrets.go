package rundir

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"coup/cluster/nodelog"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/secret"
)

// A redactingWriter removes the secrets from JSON. Each write must be a whole value.
type redactingWriter struct{ to io.Writer }

func (w redactingWriter) Write(value []byte) (int, error) {
	if _, err := w.to.Write(secret.JSON(value)); err != nil {
		return 0, err
	}
	return len(value), nil
}

// newEncoder returns an encoder of JSON lines without secrets.
func newEncoder(w io.Writer) *json.Encoder { return json.NewEncoder(redactingWriter{w}) }

// RedactEvent removes the secrets from the messages of an event. Its key and values stay, since the verdict rests on
// them.
func RedactEvent(e *history.Event) {
	if e.Error != "" {
		e.Error = secret.Redact(e.Error)
	}
	if e.SQL != "" {
		e.SQL = secret.Redact(e.SQL)
	}
	if e.Findings != "" && json.Valid([]byte(e.Findings)) {
		e.Findings = string(secret.JSON([]byte(e.Findings)))
	}
}

// Redacted returns a copy of i without secrets. From then on, nothing masks the phrases that the run is checked for.
func (i Info) Redacted() Info {
	keep := func(phrase string) string {
		secret.Keep(phrase)
		return phrase
	}
	format.Texts(i.Check.Processes.Patterns, keep)
	secret.Keep(i.Check.ExpectedErrors...)
	secret.Keep(history.ErrorMismatch, history.ErrorHeld, history.ErrorLate, history.ErrorImpossible,
		history.ErrorCompacted, history.ErrorFuture)
	secret.Keep(i.Check.Processes.QuorumLossExit, i.System())
	i = format.Texts(i, secret.Named)
	if json.Valid(i.Options) {
		i.Options = secret.JSON(i.Options)
	}
	return i
}

// RedactLogs removes the secrets from the logs in dir that did not pass through a nodelog.Writer of this process: those
// of Compose, those from other machines, and those that a node wrote there itself. The nodes must have stopped.
func RedactLogs(dir string) (err error) {
	run := os.DirFS(dir)
	services, _ := fs.Glob(run, "services/*.log") // the pattern is well formed
	for _, name := range slices.Concat(nodelog.All(run), nodelog.Streams(run), services, []string{"compose.log"}) {
		path := filepath.Join(dir, name)
		if info, missing := os.Lstat(path); missing != nil || !info.Mode().IsRegular() {
			continue
		}
		replaced, failure := secret.RedactFile(path)
		if err = errors.Join(err, failure); replaced {
			_ = os.Remove(filepath.Join(dir, exits.FileCursors)) // it quotes the logs; a run may have none
		}
	}
	return err
}

var (
	nodeFile = regexp.MustCompile(`^nodes/[^/]+/`)
	nodeLog  = regexp.MustCompile(`^nodes/[^/]+/((logs/)?[^/]+\.log|stream\.\d+\.tsv|actions\.ndjson|image-\d+\.txt)$`)
)

// MayHaveSecrets reports whether a file of a run is one that coup cannot redact: a node's data or configuration. The
// path is relative to the run's directory.
func MayHaveSecrets(path string) bool {
	return nodeFile.MatchString(path) && !nodeLog.MatchString(path)
}
