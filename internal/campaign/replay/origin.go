package replay

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/internal/results/migrate"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// originFile holds the origin in the directory of a replay.
const originFile = "replay.json"

// An origin says what a replay was a replay of.
type origin struct {
	Schema    int    `json:"schema"`
	Run       string `json:"run"`                 // relative to the results directory
	Signature string `json:"signature,omitempty"` // of the failure that it looked for
	Binary    string `json:"binary,omitempty"`    // see Recording.NamedBinary
	// Budget is the default budget of a replay of that run. It is 0 if it is unknown.
	Budget time.Duration `json:"budget_ns,omitempty"`
}

// Files returns the files for the directory of a replay in results, which looks for a signature. binary is the value of
// its --binary. Both may be empty.
func (r *Recording) Files(results, signature, binary string) (map[string][]byte, error) {
	if binary == "" || r.isCopy(binary) {
		binary = r.NamedBinary()
	}
	results, err := filepath.Abs(results)
	if err != nil {
		return nil, err
	}
	if resolved, err := filepath.EvalSymlinks(results); err == nil { // like r.Dir
		results = resolved
	}
	text, err := json.Marshal(origin{Schema: migrate.ReplayOrigin.Version, Run: report.Within(results, r.Dir),
		Signature: signature, Binary: binary, Budget: r.DefaultBudget()})
	return map[string][]byte{originFile: text}, err
}

// isCopy reports whether binary is the copy of the run's program that coup has unpacked for its child processes.
func (r *Recording) isCopy(binary string) bool {
	return os.Getenv(process.ChildVariable) != "" && r.Tested(binary)
}

// Tested reports whether the file at path is the program that the run tested.
func (r *Recording) Tested(path string) bool {
	now := rundir.ProgramAt(path)
	return now != nil && r.Info.Program != nil && now.SHA256 == r.Info.Program.SHA256
}

// readOrigin returns the origin of the run in dir. The error matches fs.ErrNotExist if it is not a replay.
func readOrigin(dir string) (o origin, err error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, originFile))
	if err != nil {
		return o, err
	}
	if err := json.Unmarshal(text, migrate.ReplayOrigin.Into(&o)); err != nil {
		return origin{}, fmt.Errorf("%s: %w", originFile, plaintext.RewordJSON(err))
	}
	return o, nil
}

// Original returns the failed run that the run in dir was a replay of, if the replay itself has no failure. It also
// returns the signature that the replay looked for. For any other run, the results are empty.
func Original(results, dir string) (run, signature string) {
	o, err := readOrigin(dir) // Load reports an error
	if verdict, _ := rundir.LoadVerdict(dir); err != nil || o.Signature == "" || len(verdict.DistinctFailures) > 0 {
		return "", ""
	}
	if run = filepath.FromSlash(o.Run); !filepath.IsAbs(run) {
		run = results + string(filepath.Separator) + run // Join would resolve ".." before links
	}
	return run, o.Signature
}

// NamedBinary returns the program that the user chose for the run with --binary, or "" if it tested the system's own. A
// relative path refers to the working directory if the program is there, so that another checkout tests its own build.
func (r *Recording) NamedBinary() (path string) {
	path = spec.Parse(r.Info.Command).Value("binary")
	if o, err := readOrigin(r.Dir); err == nil {
		path = o.Binary
	}
	if _, err := exec.LookPath(path); err != nil && path != "" && r.Info.Program != nil && isFile(r.Info.Program.Path) {
		return r.Info.Program.Path
	}
	return path
}
