package commands

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/command/cli"
	"coup/internal/results/report"
	"coup/internal/run/runner"
	"coup/raftlab/tracecheck/runlog"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// diagramFlags holds the flags of "coup diagram".
type diagramFlags struct {
	from, to, format, out string
	results               string
	nodes, kinds, without []string
}

func newDiagram() *cobra.Command {
	var f diagramFlags
	cmd := &cobra.Command{
		Use:   "diagram [RUN|FILE...]",
		Short: "Draw a sequence diagram of a run",
		Long: `Draw a run as a sequence diagram, or print it as a transcript. RUN is a run directory or latest,
which is the default. Times count from the start of the run, as in the report. Without --from and
--to, the diagram shows the period around the first violation.

For a run with --action-log, the diagram shows each node's actions and messages. For other runs, it
shows operations, faults and leaders. FILE is an action log; several files are merged by time. See
docs/node/action-log.md for the format.`,
		Example: `  coup run --env sim --nodes 3 --duration 10s --action-log
  coup diagram latest --from 2.5s --to 4s -o election.svg
  coup diagram nodes/*/actions.ndjson --format text --without heartbeat`,
		RunE: func(cmd *cobra.Command, files []string) error { return f.run(cmd, files) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.results, "results", runner.Defaults().Results, "directory that holds runs")
	flags.StringVar(&f.from, "from", "", "first action to show, by number or time, such as 120 or 2.5s")
	flags.StringVar(&f.to, "to", "", "last action to show, by number or time")
	flags.StringSliceVar(&f.nodes, "nodes", nil, "show only these nodes and the messages between them")
	flags.StringSliceVar(&f.kinds, "kinds", nil, "show only these kinds of actions")
	flags.StringSliceVar(&f.without, "without", nil, "hide these kinds of actions and message types")
	flags.StringVar(&f.format, "format", "", "svg, mermaid or text (default: from the extension of --output, otherwise svg)")
	flags.StringVarP(&f.out, "output", "o", "", "write to this file instead of standard output")
	return cmd
}

func (f *diagramFlags) run(cmd *cobra.Command, args []string) error {
	format := f.format
	if format == "" {
		named, err := diagramFormat(f.out)
		if err != nil {
			return cli.Usagef("--output: %w", err)
		}
		format = cmp.Or(named, "svg")
	}
	write := formats[strings.ToLower(format)]
	if write == nil {
		return cli.Usagef("--format: %q: must be svg, mermaid or text", f.format)
	}
	view, err := f.view()
	if err != nil {
		return cli.Usage(err)
	}
	most := 0
	if !slices.Contains(listings, strings.ToLower(format)) {
		most = actionlog.MaxDrawn + 1 // enough for the error
	}
	actions, view, err := f.read(cmd.ErrOrStderr(), args, view, most)
	if err != nil {
		return cli.Usage(err)
	}
	if err := known(view.Nodes, actions); err != nil {
		return cli.Usage(err)
	}
	var drawn bytes.Buffer
	if err := write(&drawn, actions, view); err != nil {
		if errors.Is(err, actionlog.ErrTooMany) {
			err = fmt.Errorf("%w: use --from and --to, such as 2.5s, or --without heartbeat", err)
		}
		return cli.Usage(err)
	}
	if f.out == "" {
		_, err := drawn.WriteTo(cmd.OutOrStdout())
		return err
	}
	return os.WriteFile(f.out, drawn.Bytes(), 0o644)
}

// read loads what a view needs of the run or files named by args, for at most that many shown actions unless most is 0.
// For a run without --from or --to, it narrows the view to the period around the main violation or, if there is none,
// to the first mostUnasked actions.
func (f *diagramFlags) read(warn io.Writer, args []string, view actionlog.View,
	most int) ([]actionlog.Action, actionlog.View, error) {
	source, dir, err := f.open(args)
	if err != nil {
		return nil, view, err
	}
	if source.Outside {
		fmt.Fprintln(warn,
			"coup: the run has no action logs, so only external observations are drawn. raftnode writes them with --action-log")
	}
	if dir != "" && f.from == "" && f.to == "" {
		if at := report.Foremost(dir); at > 0 {
			view.Since, view.Until = report.Around(at)
		} else {
			most = mostUnasked
		}
	}
	actions, view := view.Excerpt(source.Actions, most)
	for _, path := range source.Torn {
		fmt.Fprintf(warn, "coup: %s: the last line is incomplete and was skipped\n", path)
	}
	if most == mostUnasked && view.To > 0 {
		fmt.Fprintf(warn, "coup: showing the first %d actions: use --from and --to to choose others\n", most)
	}
	return actions, view, source.Err
}

// open returns the actions of the run or files named by args. dir is the run's directory, or "" for files.
func (f *diagramFlags) open(args []string) (source *runlog.Source, dir string, err error) {
	name := cli.RunArgument(args)
	if info, err := os.Stat(name); len(args) > 1 || err == nil && !info.IsDir() {
		return runlog.OpenFiles(args), "", nil
	}
	dir, err = cli.FindSingleRun(f.results, name)
	if err != nil {
		return nil, "", err
	}
	cli.ConserveMemory(dir)
	source, err = runlog.OpenRun(dir)
	return source, dir, err
}

// mostUnasked is the default maximum number of actions drawn for a run.
const mostUnasked = 400

// view converts the flags to an actionlog.View.
func (f *diagramFlags) view() (v actionlog.View, err error) {
	if v.From, v.Since, err = bound("from", f.from); err != nil {
		return v, err
	}
	if v.To, v.Until, err = bound("to", f.to); err != nil {
		return v, err
	}
	if v.Until > 0 && v.Since > v.Until || v.To > 0 && v.From > v.To {
		return v, fmt.Errorf("--to %s is before --from %s", f.to, f.from)
	}
	for _, id := range f.nodes {
		v.Nodes = append(v.Nodes, raft.NodeID(id))
	}
	for _, k := range f.kinds {
		v.Kinds = append(v.Kinds, actionlog.Kind(k))
	}
	v.Without = f.without
	return v, v.Check()
}

// bound parses the value of --from or --to, which is an action number or a time.
func bound(flag, text string) (number uint64, at time.Duration, err error) {
	if text == "" {
		return 0, 0, nil
	}
	if number, err = strconv.ParseUint(text, 10, 64); err == nil && number > 0 {
		return number, 0, nil
	}
	if at, err = time.ParseDuration(text); err == nil && at >= 0 {
		return 0, at, nil
	}
	return 0, 0, fmt.Errorf("--%s: %q is neither an action number, such as 120, nor a time, such as 2.5s", flag, text)
}

// known returns an error if a node appears in no action.
func known(nodes []raft.NodeID, actions []actionlog.Action) error {
	for _, id := range nodes {
		if !slices.ContainsFunc(actions, func(a actionlog.Action) bool { return a.About(id) }) {
			return fmt.Errorf("--nodes: no action involves %q", id)
		}
	}
	return nil
}

// formats maps the values of --format, and the file extensions, to their writers.
var formats = map[string]func(io.Writer, []actionlog.Action, actionlog.View) error{
	"svg": actionlog.SVG, "mermaid": actionlog.Mermaid, "mmd": actionlog.Mermaid, "text": writeTranscript,
	"txt": writeTranscript,
	"ndjson": func(w io.Writer, actions []actionlog.Action, v actionlog.View) error {
		lines := actionlog.NewWriter(w)
		for _, a := range v.Of(actions) {
			if err := lines.Write(a); err != nil {
				return err
			}
		}
		return nil
	},
}

// listings are the formats with a line for each action, of which there may be any number.
var listings = []string{"text", "txt", "ndjson"}

func writeTranscript(w io.Writer, actions []actionlog.Action, v actionlog.View) error {
	return actionlog.Transcript(w, v.Of(actions))
}

// pictures lists the extensions of unsupported image formats. A name with one of them is not taken for a directory.
var pictures = []string{"png", "jpg", "jpeg", "gif", "webp", "pdf", "bmp"}

// diagramFormat returns the format that a file's extension selects, in lowercase, or "" if the extension is not
// recognized. It returns an error for an unsupported image format.
func diagramFormat(file string) (string, error) {
	format := strings.ToLower(strings.TrimPrefix(filepath.Ext(file), "."))
	if slices.Contains(pictures, format) {
		return "", fmt.Errorf(
			"%s: diagrams are written as .svg, .mmd or .txt; you can convert an .svg to .%s with a browser", file, format)
	}
	if formats[format] == nil {
		return "", nil
	}
	return format, nil
}
