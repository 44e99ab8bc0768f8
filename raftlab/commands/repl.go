package commands

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/peterh/liner"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/raftlab/scenario"
)

func (h Host) newRepl() *cobra.Command {
	return &cobra.Command{
		Use:   "repl [FILE]",
		Short: "Control a simulated cluster interactively",
		Long: `Run the scenario language interactively. Each line prints what it changed, and can be undone. FILE
is a scenario to start from. Type help for a list of commands, or see the tutorial in
docs/node/repl.md.

If standard input is not a terminal, lines are run without a prompt, errors go to standard error,
and the exit code is 1 if any line failed.`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			session := scenario.NewSession(folder{})
			defer session.Close()
			r := &repl{session: session, out: cmd.OutOrStdout(), errors: cmd.ErrOrStderr()}
			if term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())) {
				r.terminal, r.errors = h.terminal(os.Stdout), r.out
			}
			for _, file := range args {
				if err := r.load(file); err != nil {
					return cli.Usage(err)
				}
			}
			if r.terminal != nil {
				return r.converse()
			}
			return r.pipe(cmd.InOrStdin())
		},
	}
}

// A repl runs a scenario session on a terminal or from a pipe.
type repl struct {
	session     *scenario.Session
	out, errors io.Writer
	terminal    *terminal.Terminal // nil if not interactive
	failed      bool               // some line has failed
}

// folder implements scenario.Files relative to the working directory.
type folder struct{}

func (folder) Create(name string) (io.WriteCloser, error) { return os.Create(name) }
func (folder) Open(name string) (io.ReadCloser, error)    { return os.Open(name) }

// load runs a scenario file up to its first failing line.
func (r *repl) load(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	printed, err := r.session.Load(file, f)
	r.show(printed, err)
	return nil
}

// do executes a line and prints the result. It reports whether the session should continue.
func (r *repl) do(line string) bool {
	output, err := r.session.Do(line)
	if errors.Is(err, scenario.ErrQuit) {
		return false
	}
	r.show(output, err)
	return true
}

func (r *repl) show(output string, err error) {
	_, _ = io.WriteString(r.out, output)
	if err == nil {
		return
	}
	r.failed = true
	text, state := err.Error(), ""
	if e, ok := errors.AsType[*scenario.Error](err); ok {
		state = e.State
		if r.terminal == nil && e.File == "" {
			text = fmt.Sprintf("line %d: %s", e.Line, text)
		}
	}
	if r.terminal != nil {
		text = r.terminal.Paint(terminal.Red, text)
	}
	fmt.Fprintf(r.errors, "%s\n%s", text, state)
	if broken := r.session.Broken(); broken != nil && r.terminal != nil {
		fmt.Fprintln(r.out, "The simulation has stopped. Use undo to revert that line; print, ls or get to inspect it; or save to keep it.")
	}
}

// maxTyped is the maximum length of a piped line, in bytes.
const maxTyped = 1 << 20

// pipe executes all lines from a reader.
func (r *repl) pipe(in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxTyped)
	for lines.Scan() && r.do(lines.Text()) {
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("reading standard input: %w", err)
	}
	if r.failed {
		return cli.ExitCode(1)
	}
	return nil
}

// converse runs the interactive prompt.
func (r *repl) converse() error {
	editor := liner.NewLiner()
	defer editor.Close()
	editor.SetCtrlCAborts(true)
	editor.SetTabCompletionStyle(liner.TabPrints)
	editor.SetWordCompleter(r.complete)
	if cache, err := os.UserCacheDir(); err == nil {
		// The history persists across sessions, up to the editor's limit.
		remembered := filepath.Join(cache, "coup", "repl-history")
		recall(editor, remembered)
		defer remember(editor, remembered)
	}
	fmt.Fprintln(r.out,
		"A simulated Raft cluster in which nothing happens until you say so. Type help for commands, Tab to complete, quit to exit.")
	for {
		line, err := editor.Prompt(r.prompt())
		switch {
		case errors.Is(err, liner.ErrPromptAborted):
			continue
		case errors.Is(err, io.EOF):
			fmt.Fprintln(r.out)
			return nil
		case err != nil:
			return fmt.Errorf("reading the terminal: %w", err)
		}
		if strings.TrimSpace(line) != "" {
			editor.AppendHistory(strings.TrimSpace(line))
		}
		if !r.do(line) {
			return nil
		}
	}
}

func (r *repl) prompt() string {
	if broken := r.session.Broken(); broken != nil {
		return fmt.Sprintf("coup (%s violated)> ", broken.Check)
	}
	return "coup> "
}

// complete implements liner.WordCompleter.
func (r *repl) complete(line string, at int) (head string, words []string, tail string) {
	typed := []rune(line)
	before, tail := string(typed[:at]), string(typed[at:])
	begins, words := r.session.Complete(before)
	if verb, file, _ := strings.Cut(before, " "); verb == "load" || verb == "save" {
		begins = len(before) - len(file)
		words, _ = filepath.Glob(file + "*")
	}
	if len(words) == 1 && !strings.HasSuffix(words[0], ".") {
		words[0] += " "
	}
	return before[:begins], words, tail
}

// recall loads the input history of earlier sessions, if the file exists.
func recall(editor *liner.State, file string) {
	if f, err := os.Open(file); err == nil {
		_, _ = editor.ReadHistory(f)
		f.Close()
	}
}

// remember saves the input history. Errors are ignored, since the history is only a convenience.
func remember(editor *liner.State, file string) {
	if os.MkdirAll(filepath.Dir(file), 0o700) != nil {
		return
	}
	if f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600); err == nil {
		_, _ = editor.WriteHistory(f)
		f.Close()
	}
}
