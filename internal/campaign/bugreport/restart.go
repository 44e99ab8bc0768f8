package bugreport

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/campaign/replay"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/secret"
)

// scriptFile starts the node that crashed on a copy of its data.
const scriptFile = "start-node.sh"

// workDir stands for the script's temporary directory in a node's command.
const workDir = "/coup-work-directory"

// builtImage is the name that a report gives the image from its Dockerfile.
const builtImage = "system-under-test"

// A restart describes the files with which a node that crashed can be started again.
type restart struct {
	node  string
	files *fileSet // that scriptFile needs; nil if there is no script
}

// writeRestart adds the data directory and the script, if the failure is a crash or comes from a crash image, and the
// node's data was kept. Otherwise it returns nil. Any crash qualifies, because a run ends at one that has a stack
// trace, without finding out whether the node could start again.
func (r *Report) writeRestart(run fs.FS, dir string) (*restart, error) {
	f := r.failure
	var node string
	switch {
	case len(f.Nodes) > 0 && isCrash(f):
		node = f.Nodes[0]
	case len(r.images()) > 0:
		node = path.Base(path.Dir(f.Data[0]))
	default:
		return nil, nil
	}
	// A failed start may itself change the files, so a copy from before it comes first.
	candidates := append(slices.Clone(f.Data), path.Join("nodes", node, "data"))
	i := slices.IndexFunc(candidates, func(data string) bool {
		info, err := fs.Stat(run, data)
		return err == nil && info.IsDir() && strings.HasPrefix(data, "nodes/"+node+"/")
	})
	if i < 0 {
		return nil, nil
	}
	p, ok := r.process(node)
	outside, err := copyData(run, candidates[i], filepath.Join(dir, "data"), ok && !namesData(p))
	if err != nil {
		return nil, fmt.Errorf("copy the data of %s: %w", node, err)
	}
	if !ok || p.Image != "" && !namesData(p) {
		return &restart{node: node}, nil
	}
	server := r.wrapped(p)
	files, err := r.copyFiles(&p, dir)
	if err != nil {
		return nil, fmt.Errorf("copy the files that %s needs: %w", node, err)
	}
	for _, target := range outside {
		files.missing[target] = true
	}
	return &restart{node, files}, os.WriteFile(filepath.Join(dir, scriptFile), []byte(script(p, server, files)), 0o755)
}

// wrapped returns the path of the program under test if p.Program is only its wrapper, and "" otherwise.
func (r *Report) wrapped(p cluster.Process) string {
	if tested := r.run.Info.Program; tested != nil && p.Image == "" && tested.Path != p.Program {
		return tested.Path
	}
	return ""
}

// namesData reports whether a node's settings contain the path of its data directory. If not, the node keeps its data
// in its working directory.
func namesData(p cluster.Process) bool {
	return slices.ContainsFunc(settings(p), func(text string) bool { return strings.Contains(text, workDir+"/data") })
}

// copyFiles copies the program that the run tested, and the files that it needs, to the directory "files" in dir. It
// updates p.Program if the checkout has moved.
func (r *Report) copyFiles(p *cluster.Process, dir string) (*fileSet, error) {
	project, err := filepath.Abs(r.Project)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, err
	}
	files := newFileSet(project, dir, r.run.Dir, filepath.Join(project, runner.Defaults().Results))
	if p.Image != "" { // its paths are inside the image
		files.missing[p.Image] = true
		return files, nil
	}
	scratch, err := os.MkdirTemp(dir, "program-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	tested := r.run.Info.Program
	if r.wrapped(*p) != "" {
		saved, _ := tested.Again(r.run.Dir, func() (string, error) { return scratch, nil })
		if info, err := os.Stat(saved); err == nil && info.Size() <= maxBytes {
			files.addFile(tested.Path, saved, info.Size())
		}
		tested = rundir.ProgramAt(p.Program)
	}
	if moved, err := filepath.Abs(replay.Locate(p.Program, r.run.Dir)); err == nil {
		p.Program = moved
	}
	source := ""
	inPath, _ := exec.LookPath(filepath.Base(p.Program))
	installed := files.installed(p.Program) || inPath == p.Program && !within(project, inPath) ||
		strings.HasPrefix(filepath.Base(p.Program), "python") // it does not work without its library
	if tested != nil && !installed {
		source, _ = tested.Again(r.run.Dir, func() (string, error) { return scratch, nil })
	}
	if info, err := os.Stat(source); err == nil && info.Size() <= maxBytes {
		files.addFile(p.Program, source, info.Size())
	} else {
		files.missing[p.Program] = true
	}
	files.addNamedBy(*p)
	return files, files.copyTo(filepath.Join(dir, "files"))
}

// process returns how a node starts on one machine, where node N has the address 127.0.0.N.
func (r *Report) process(node string) (p cluster.Process, ok bool) {
	if r.Software == nil {
		return p, false
	}
	l := cluster.Launch{Options: r.run.Options.Settings().Cluster, Data: workDir + "/data", Kept: workDir + "/config"}
	l.Software, l.LoseUnsynced, l.ActionLog = r.Software, false, false
	l.RealNetwork = true // the script runs on the reader's machine
	member := func(id string, number int) cluster.Member {
		return cluster.Member{ID: id, Address: fmt.Sprint("127.0.0.", number)}
	}
	for i := 1; i <= l.Nodes; i++ {
		l.Peers = append(l.Peers, member(fmt.Sprint("n", i), i))
	}
	for i, service := range r.Software.Traits().Services {
		l.Services = append(l.Services, member(service, 100+i))
	}
	l.Member = member(node, l.Nodes+1) // unless it is an initial member
	if i := slices.IndexFunc(l.Peers, func(m cluster.Member) bool { return m.ID == node }); i >= 0 {
		l.Member = l.Peers[i]
	}
	if program := r.run.Info.Program; program != nil {
		l.Binary = program.Path
	}
	p, err := r.Software.Process(l)
	p.Program = cmp.Or(p.Program, l.Binary)
	if r.Dockerfile != "" {
		p.Image = builtImage
	}
	slices.Sort(p.Environment)
	return p, err == nil && (p.Program != "" || p.Image != "")
}

// script returns the text of scriptFile. It refers to the files that were not copied by their original paths.
// server is the program under test if p.Program is a wrapper.
func script(p cluster.Process, server string, files *fileSet) string {
	located := func(text string) string {
		if p.Image == "" {
			text = files.relocate(text, workDir+"/files")
		}
		// The script takes a secret from its variable, or makes one up.
		return secret.ReplaceNamed(shellWord(secret.Named(text)), func(name, _ string) string {
			return `'"${` + name + `:-redacted}"'`
		})
	}
	word := func(text string) string {
		var parts []string
		for _, part := range splitAtPath(text, server) {
			parts = append(parts, located(part))
		}
		return strings.Join(parts, `"$program"`)
	}
	var b strings.Builder
	assign := func(variable, program string) {
		fmt.Fprintf(&b, "%s=%s\n", variable, located(program))
		if p.Image == "" && !files.has(program) {
			fmt.Fprintf(&b, `[ -e "$%[1]s" ] || %[1]s=$(basename "$%[1]s")`+"\n", variable)
		}
	}
	b.WriteString(`#!/bin/sh
# Starts the node on a copy of the directory "data". Set PROGRAM to try another build.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
case ${PROGRAM:-/} in /*) ;; */*) [ ! -e "$PROGRAM" ] || PROGRAM=$PWD/$PROGRAM ;; esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/config" "$work/data" "$work/files"
copy() { [ ! -d "$1" ] || (cd "$1" && tar -cf - .) | (cd "$2" && tar -xpof -); }
copy "$here/files" "$work/files"
`)
	dir := shellWord(path.Join(workDir, "files", strings.TrimPrefix(files.project, files.root())))
	if !namesData(p) {
		fmt.Fprintf(&b, "copy %s \"$work/data\"\n", dir)
		dir = `"$work/data"`
	}
	fmt.Fprintf(&b, `copy "$here/data" "$work/data"
chmod 700 "$work/data"
mkdir -p %[1]s
cd %[1]s
`, dir)
	assign("program", cmp.Or(p.Image, server, p.Program))
	b.WriteString("program=${PROGRAM:-$program}\n")
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		fmt.Fprintf(&b, "printf %%s %s >%s\n", word(string(p.Files[name])), shellWord(workDir+"/config/"+name))
	}
	command := []string{"env"}
	if p.Image != "" {
		command = []string{`docker run --rm --user "$(id -u)" --volume "$work:$work"`}
	}
	for _, variable := range p.Environment {
		if p.Image != "" {
			command = append(command, "--env")
		}
		command = append(command, word(variable))
	}
	if server == "" {
		command = append(command, `"$program"`)
	} else {
		assign("wrapper", p.Program)
		command = append(command, `"$wrapper"`)
	}
	for _, argument := range p.Arguments {
		command = append(command, word(argument))
	}
	return b.String() + strings.Join(command, " ") + "\n"
}

// splitAtPath splits text around each occurrence of file that is not the beginning of a longer path. file may be empty.
func splitAtPath(text, file string) (parts []string) {
	if file == "" {
		return []string{text}
	}
	from := 0
	for _, at := range regexp.MustCompile(regexp.QuoteMeta(file)+`[\w./-]*`).FindAllStringIndex(text, -1) {
		if at[1]-at[0] == len(file) {
			parts = append(parts, text[from:at[0]])
			from = at[1]
		}
	}
	return append(parts, text[from:])
}

// shellWord quotes text for the script, in which workDir is a variable.
func shellWord(text string) string {
	if text == "" {
		return "''"
	}
	parts := strings.Split(text, workDir)
	for i, part := range parts {
		if part != "" {
			parts[i] = "'" + strings.ReplaceAll(part, "'", `'\''`) + "'"
		}
	}
	return strings.Join(parts, `"$work"`)
}
