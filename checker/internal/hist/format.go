package hist

import (
	"fmt"
	"strings"
	"time"

	"coup/history"
	"coup/internal/format"
)

// Describe returns a clause with an operation's process, action, node and times.
func Describe(op history.Op) string {
	switch {
	case op.Process == NoProcess:
		return Action(op)
	case op.Outcome == history.Info:
		return fmt.Sprintf("%s, from %s, with no response", Action(op), Time(op.Invoke))
	}
	return fmt.Sprintf("%s, %s to %s", Action(op), Time(op.Invoke), Time(op.Return))
}

// Action is like describe, without the times.
func Action(op history.Op) string {
	if op.Process == NoProcess {
		return fmt.Sprintf("it held %s at first", Value(op.In))
	}
	if op.F.Workload() != "" {
		return fmt.Sprintf("process %d%s called %s", op.Process, Via(" through", op), Call(op))
	}
	var did string
	switch op.F {
	case history.Read:
		did = fmt.Sprintf("read %s", Value(op.Out))
		if op.ByLease {
			did += " by lease"
		}
		if op.Outcome != history.OK {
			did = "tried to read"
		}
	case history.Write:
		did = fmt.Sprintf("wrote %s", Value(op.In))
	case history.Delete:
		did = "deleted the key"
	case history.CAS:
		old, wanted := Arguments(&op)
		if did = fmt.Sprintf("changed %s to %s", Value(old), Value(wanted)); old == nil {
			did = fmt.Sprintf("changed it to %s", Value(wanted))
		}
		if IsMismatch(op) {
			held := "another value"
			if op.Held != nil {
				held = Value(op.Held)
			}
			did = fmt.Sprintf("could not change %s to %s, because it held %s,", Value(old), Value(wanted), held)
		}
	}
	if op.Outcome == history.Info {
		did = "possibly " + did
	} else if op.Outcome == history.Fail && op.F != history.Read && !IsMismatch(op) {
		did += " (reported as failed)"
	}
	return fmt.Sprintf("process %d %s%s", op.Process, did, Via(" through", op))
}

// Via returns the preposition followed by the operation's node, or "" if the history does not name nodes.
func Via(preposition string, op history.Op) string {
	if op.Node == "" {
		return ""
	}
	return preposition + " " + op.Node
}

// Value formats a value for display.
func Value(v history.Value) string {
	switch v := v.(type) {
	case history.Int:
		return fmt.Sprint(int64(v))
	case history.Text:
		return abridge(fmt.Sprintf("%q", string(v)), len(v))
	case history.List:
		return abridge(v.String(), len(v.String()))
	}
	return "nothing"
}

// maxValue is the length in bytes up to which a value is shown in full.
const maxValue = 500

// abridge shortens the text of a long value, so that the rest of its sentence is not lost where messages are cut off.
func abridge(text string, size int) string {
	if len(text) <= maxValue {
		return text
	}
	return fmt.Sprintf("%s (%d bytes)", format.Truncate(text, maxValue/2), size)
}

// Time formats a time since the start of the run.
func Time(at time.Duration) string {
	return fmt.Sprintf("%.3f s", at.Seconds())
}

// List joins up to most names, and counts the rest.
func List(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
