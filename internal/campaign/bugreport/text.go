package bugreport

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/txn"
	"coup/internal/campaign/bisect"
	"coup/internal/campaign/replay"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/rules"
	"coup/internal/results/report"
	"coup/internal/secret"
	"coup/workload"
)

// A page is Markdown text. Its methods escape all strings that they are given as arguments.
type page struct{ strings.Builder }

func (p *page) printf(layout string, args ...any) {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = report.InMarkdown(secret.Named(text))
		}
	}
	fmt.Fprintf(p, layout, args...)
}

func (p *page) heading(text string) { p.printf("\n## %s\n\n", text) }

func (p *page) code(lines ...string) {
	lines = slices.Clone(lines)
	for i, line := range lines {
		lines[i] = format.Readable(secret.Named(line))
	}
	p.WriteString(report.CodeBlock(strings.Join(lines, "\n")) + "\n")
}

// maxListed keeps a list within what an issue tracker accepts.
const maxListed = 100

// list writes a set of names after an introduction, unless it is empty.
func (p *page) list(introduction string, set map[string]bool) {
	names := slices.Sorted(maps.Keys(set))
	if more := len(names) - maxListed; more > 0 {
		names = append(names[:maxListed], fmt.Sprintf("... and %d more", more))
	}
	if len(names) > 0 {
		p.printf("\n%s:\n\n", introduction)
		p.code(names...)
	}
}

func (r *Report) text(run fs.FS, logs bool, restart *restart) string {
	p, f := new(page), r.failure
	p.printf("# %s\n", f.Title)
	r.version(p)
	r.configuration(p)
	r.schema(p)
	r.reproduction(p)
	p.heading("Expected behavior")
	p.printf("%s\n", r.expected())
	p.heading("Observed behavior")
	if len(f.Proof) > 0 {
		p.printf("%s\n", f.Proof[0])
	}
	if len(f.Proof) > 1 {
		p.printf("\n")
		p.code(f.Proof[1:]...)
	}
	if len(f.Suspects) > 0 {
		p.printf("\nThe fault that is suspected: %s\n", failure.SuspectText(f.Suspects[0]))
	}
	p.heading("Rate")
	if m := r.minimized; m != nil {
		p.printf("These steps failed in %d of %s, each with a new cluster.\n", m.Failed, format.Of(m.Tries, "run"))
	} else {
		p.printf("The failure occurred in one run. Its rate was not measured.\n")
	}
	if restart != nil {
		p.heading("Data directory")
		p.printf("The directory `data` holds the files on which %s failed. Any secrets in them are not redacted.",
			restart.node)
		if files := restart.files; files != nil {
			p.printf(" This command starts the node on a copy of them, without any other node:\n\n")
			p.code("sh "+scriptFile, "PROGRAM=/path/to/your/build sh "+scriptFile)
			p.list("It may need these programs and files, which are not included", files.missing)
			p.list("It may import these Python modules, which are not included", files.modules)
			p.list("It needs these files, which were omitted because they may hold keys or credentials", files.secrets)
			if isCrash(f) && failure.KindOf(f) != record.AnomalyCannotRestart {
				p.printf("\nA crash that needs a request, or a message from another node, does not recur in this way.\n")
			}
		} else {
			p.printf(" Start a node with it as its data directory.\n")
		}
	}
	if len(r.images()) > 1 {
		p.printf("\nThe directory `images` holds the files that each node had at that instant.\n")
	}
	if logs {
		r.logs(p, run)
	}
	return p.String()
}

func (r *Report) version(p *page) {
	info := r.run.Info
	p.heading("Version")
	for _, name := range slices.Sorted(maps.Keys(info.Versions)) {
		if name != "coup" && name != "go" {
			p.printf("* %s: %s\n", name, info.Versions[name])
		}
	}
	if commit, _, changed := strings.Cut(info.Commit, "+"); changed {
		p.printf("* Commit %s, with uncommitted changes\n", commit)
	} else if commit != "" {
		p.printf("* Commit %s\n", commit)
	}
	if program := cmp.Or(info.Server, info.Program); program != nil {
		p.printf("* %s has the SHA-256 hash %s\n", filepath.Base(program.Path), program.SHA256)
	}
	p.printf("* Tested on %s with coup %s\n", info.Started.Format("2006-01-02"), info.Versions["coup"])
}

func (r *Report) configuration(p *page) {
	o := r.run.Options
	p.heading("Configuration")
	p.printf("A cluster of %s, in coup's environment %s.", format.Of(o.Nodes, "node"), r.run.Info.Environment)
	process, ok := r.process("n1")
	if !ok {
		if len(o.NodeFlags) > 0 {
			p.printf(" Each node gets these arguments: %s", strings.Join(o.NodeFlags, " "))
		}
		p.printf("\n")
		return
	}
	if r.Dockerfile != "" {
		p.printf(" This command builds the nodes' image in the project, whose files are not included:\n\n")
		p.code(fmt.Sprintf("docker build --tag %s --file %s %s", builtImage, format.Quote(r.Dockerfile),
			format.Quote(filepath.Dir(r.Dockerfile))))
		p.printf("\n")
	} else {
		p.printf(" ")
	}
	p.printf("Node n1 starts as follows, with example addresses and paths:\n\n")
	words := slices.Concat(process.Environment, []string{cmp.Or(process.Image, filepath.Base(process.Program))},
		process.Arguments)
	for i, word := range words {
		words[i] = format.Quote(secret.Named(strings.ReplaceAll(word, workDir, ".")))
	}
	p.code(strings.Join(words, " "))
	for _, name := range slices.Sorted(maps.Keys(process.Files)) {
		p.printf("\nThe file config/%s:\n\n", name)
		p.code(strings.Split(strings.ReplaceAll(strings.TrimSpace(string(process.Files[name])), workDir, "."), "\n")...)
	}
}

func (r *Report) reproduction(p *page) {
	o := r.run.Options
	p.heading("Steps to reproduce")
	p.printf("Start the cluster on empty disks, and keep %s running with about %.0f operations per second in all: %s.\n\n",
		format.Of(o.Concurrency, "client"), o.Rate, r.workload())
	if m := r.minimized; m != nil && m.Script != "" {
		p.printf("Then take these steps, and undo what they leave in place. %sSaved as a file, they are a test for "+
			"`coup run --faults script=FILE`.\n\n", explainCrash(*m))
		p.code(strings.Split(strings.TrimSpace(m.Script), "\n")...)
	} else {
		for i, step := range r.steps {
			p.printf("%d. %s\n", i+1, step.Text)
		}
	}
	switch {
	case len(r.steps) == 0:
		p.printf("No fault is needed.\n")
	case r.minimized == nil:
		p.printf("\nThese are all faults up to the failure. Fewer may suffice.\n")
	}
	if r.minimized != nil {
		for _, remark := range r.minimized.Remarks() {
			p.printf("\n%s\n", remark)
		}
	}
	p.printf("\nThe failure was found with this command:\n\n")
	p.code(r.command)
}

// explainCrash returns a sentence on what the crashes of a script are, or "" if it has none.
func explainCrash(m bisect.Summary) string {
	switch {
	case !slices.ContainsFunc(m.Faults, func(s replay.Step) bool { return strings.Contains(s.Text, "crash ") }):
		return ""
	case m.PowerLoss:
		return "A crash is a SIGKILL that discards unsynced data, as a power loss does. "
	}
	return "A crash is a SIGKILL. "
}

func isCrash(f checker.Failure) bool { return failure.IsCrash(f) }

// workload describes the operations of the run, and the guarantee that the system declared for them.
func (r *Report) workload() string {
	if q := r.run.Info.Check.Queue; q != (model.QueueGuarantee{}) && r.run.Info.Check.Model == "queue" {
		return fmt.Sprintf("enqueue and dequeue elements, with the delivery guarantee %s and the ordering %s",
			cmp.Or(q.Delivery, model.ExactlyOnce), cmp.Or(q.Ordering, model.FIFO))
	}
	if w, err := workload.Find(r.run.Options.Workload); err == nil {
		return w.Summary()
	}
	return cmp.Or(r.run.Options.Workload, workload.Default)
}

// expected returns the guarantee that the failure violates.
func (r *Report) expected() string {
	f := r.failure
	switch {
	case isCrash(f):
		return "No node exits by itself, and a node that was stopped starts again with its own data."
	case f.Verdict == record.Unavailable:
		return "Once a majority of the nodes is running and connected, the cluster serves requests and all nodes catch up."
	case f.Checker == checker.NameCrashPoints:
		return "After a crash and a restart, the data holds every change that was acknowledged before the crash."
	case f.Checker == checker.NameConsistency:
		return "Registers and sets keep the declared guarantee " + r.run.Info.Check.Consistency + "."
	case f.Checker == checker.NameObjects && workload.TraitsOf(r.run.Options.Workload).SQL:
		level, _ := txn.FindLevel(cmp.Or(r.run.Info.Check.Isolation, txn.Strictest))
		return fmt.Sprintf("The isolation level %s holds: %s.", level.Name, level.Means)
	case f.Checker == checker.NameObjects:
		return "Clients " + r.workload() + "."
	}
	if rule, ok := rules.Find(f.Checker); ok {
		return rule.Meaning
	}
	return "The cluster keeps its consistency guarantees."
}

func (r *Report) logs(p *page, run fs.FS) {
	f := r.failure
	p.heading("Logs")
	p.printf("The directory `logs` has the complete logs of all nodes.\n")
	if len(r.images()) > 0 {
		p.printf("Each node.log covers the whole recorded run, and after-crash.log the start on the files above.\n")
	}
	if len(f.Suspects) > 0 && len(f.Suspects[0].Log) > 0 {
		p.printf("\nThese lines appear only after the suspected fault:\n\n")
		p.code(f.Suspects[0].Log...)
	}
	nodes := f.Nodes[:min(len(f.Nodes), excerptNodes)]
	if len(nodes) == 0 {
		nodes = []string{"n1"}
	}
	for _, node := range nodes {
		if lines := r.excerpt(run, node); len(lines) > 0 {
			p.printf("\nFrom the log of %s:\n\n", node)
			p.code(lines...)
		}
	}
}
