package bugreport

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/report"
)

// scriptFile starts the node that crashed on a copy of its data.
const scriptFile = "start-node.sh"

// workDir stands for the script's temporary directory in a node's command.
const workDir = "/coup-work-directory"

// A restart describes the files with which a node that crashed can be started again.
type restart struct {
	node    string
	script  bool     // scriptFile exists
	omitted []string // files that the command names, and that were not copied because they may be secret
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
	data, err := fs.Sub(run, candidates[i])
	if err == nil {
		err = os.CopyFS(filepath.Join(dir, "data"), data)
	}
	if err != nil {
		return nil, fmt.Errorf("copy the data of %s: %w", node, err)
	}
	p, ok := r.process(node)
	usesData := func(word string) bool { return strings.Contains(word, workDir+"/data") }
	if !ok || p.Image != "" && !slices.ContainsFunc(slices.Concat(p.Arguments, p.Environment), usesData) {
		return &restart{node: node}, nil
	}
	script, omitted, err := writeScript(p, dir)
	if err != nil {
		return nil, err
	}
	return &restart{node: node, script: true, omitted: omitted},
		os.WriteFile(filepath.Join(dir, scriptFile), []byte(script), 0o755)
}

// process returns how a node starts on one machine, where node N has the address 127.0.0.N.
func (r *Report) process(node string) (p cluster.Process, ok bool) {
	if r.Software == nil {
		return p, false
	}
	l := cluster.Launch{Options: r.run.Options.Settings().Cluster, Data: workDir + "/data", Kept: workDir + "/config"}
	l.Software, l.LoseUnsynced, l.ActionLog = r.Software, false, false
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
	p, err := r.Software.Process(l)
	if program := r.run.Info.Program; program != nil {
		p.Program = cmp.Or(p.Program, program.Path)
	}
	slices.Sort(p.Environment)
	return p, err == nil && (p.Program != "" || p.Image != "")
}

// maxArgumentFile is the largest file that is copied because the node's command names it, in bytes.
const maxArgumentFile = 1 << 20

// writeScript returns the text of scriptFile. It copies the files that the command names, such as a server written in
// Python, to dir. It omits those that may be secret, and the script refers to them by their original paths.
func writeScript(p cluster.Process, dir string) (script string, omitted []string, err error) {
	var b strings.Builder
	b.WriteString(`#!/bin/sh
# Starts the node on a copy of the directory "data". Set PROGRAM to try another build.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$here/data" "$work/data"
chmod 700 "$work/data"
mkdir "$work/config"
cd "$work"
`)
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		fmt.Fprintf(&b, "printf %%s %s >%s\n", shellWord(string(p.Files[name])), shellWord(workDir+"/config/"+name))
	}
	command := []string{"env"}
	if p.Image != "" {
		command = []string{`docker run --rm --user "$(id -u)" --volume "$work:$work"`}
	}
	for _, variable := range p.Environment {
		if p.Image != "" {
			command = append(command, "--env")
		}
		command = append(command, shellWord(variable))
	}
	fmt.Fprintf(&b, "program=%s\n", shellWord(cmp.Or(p.Image, p.Program)))
	command = append(command, `"${PROGRAM:-$program}"`)
	for _, argument := range p.Arguments {
		word := shellWord(argument)
		if info, err := os.Stat(argument); err == nil && p.Image == "" && filepath.IsAbs(argument) &&
			info.Mode().IsRegular() && info.Size() <= maxArgumentFile {
			if mayBeSecret(argument, info) {
				command, omitted = append(command, word), append(omitted, argument)
				continue
			}
			name := filepath.Base(argument)
			to := filepath.Join(dir, "files", name)
			if err := copyFile(os.DirFS(filepath.Dir(argument)), name, to); err != nil {
				return "", nil, err
			}
			if err := os.Chmod(to, info.Mode().Perm()); err != nil {
				return "", nil, err
			}
			word = `"$here"/files/` + report.Quote(name)
		}
		command = append(command, word)
	}
	return b.String() + strings.Join(command, " ") + "\n", omitted, nil
}

// mayBeSecret reports whether a file looks like a key or a credential: other users cannot read it, or it holds a
// private key in the PEM format, which includes those of OpenSSH and PGP.
func mayBeSecret(file string, info fs.FileInfo) bool {
	if info.Mode().Perm()&0o004 == 0 {
		return true
	}
	content, err := os.ReadFile(file)
	return err != nil || privateKey.Match(content)
}

var privateKey = regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY`)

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
