package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// cleanRole makes the copy of coup on a machine remove all of coup's files there. Any further arguments are options.
const cleanRole = "clean"

// remove is a script that runs cleanRole with the machine's copy of coup. If there is no copy, there is nothing to
// remove, because every run starts by installing one.
const remove = scriptPrefix + `
for p in "$d"/coup-*; do
  if [ -x "$p" ]; then exec "$p" ` + AgentCommand + ` ` + cleanRole + `%s; fi;
done`

// Clean removes coup's files from the machines, including the copy of coup, and returns what it removed. With dryRun
// it only lists them. It leaves a live run alone unless force is set.
func (f *Fleet) Clean(ctx context.Context, dryRun, force bool) (removed []string, err error) {
	if len(f.Names) == 0 {
		return nil, nil
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	options := ""
	if dryRun {
		options += " " + dryRunOption
	}
	if force {
		options += " " + forceOption
	}
	var failures []error
	for _, name := range f.Names {
		m := &machine{name: name, said: &tail{}}
		ssh := session(name, fmt.Sprintf(remove, options), m.said)
		end := context.AfterFunc(ctx, func() {
			if ssh.Process != nil {
				_ = ssh.Process.Kill()
			}
		})
		found, err := ssh.Output()
		end()
		for line := range strings.Lines(string(found)) {
			if why, refused := strings.CutPrefix(strings.TrimSpace(line), lineRefusal); refused {
				err = refusal(why)
			} else if what, ours := strings.CutPrefix(strings.TrimSpace(line), lineRemoved); ours {
				removed = append(removed, name+":"+what)
			}
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", name, m.explain(err, err)))
		}
	}
	return removed, errors.Join(failures...)
}

const (
	dryRunOption = "look"
	forceOption  = "force"
)
