package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// cleanRole has the copy of coup on a machine remove all that coup has there. Each further word is an option.
const cleanRole = "clean"

// remove runs the copy of coup that is there. Without one nothing is left, for each run begins with it.
const remove = inFolder + `
for p in "$d"/coup-*; do
  if [ -x "$p" ]; then exec "$p" ` + AgentCommand + ` ` + cleanRole + `%s; fi;
done`

// Clean removes what coup has on the machines, its own copy with it, and returns it. With onlyLook it removes nothing.
// What belongs to a run that is alive stays, unless force is set.
func (f *Fleet) Clean(ctx context.Context, onlyLook, force bool) (removed []string, err error) {
	if len(f.Names) == 0 {
		return nil, nil
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	options := ""
	if onlyLook {
		options += " " + lookOption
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
	lookOption  = "look"
	forceOption = "force"
)
