package command

import (
	"strings"
	"time"

	"coup/checker"
	"coup/checker/guarantee"
	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/plaintext"
)

// lossWindows validates --consistency for a history file, and parses the value of --losses.
func lossWindows(options checker.Options, losses string) (spans []record.Span, err error) {
	g, err := guarantee.Parse(options.Consistency)
	switch {
	case err != nil:
		return nil, cli.Usagef("--consistency: %w", err)
	case g != guarantee.For(options.Consistency, options.Model):
		return nil, cli.Usagef("--consistency applies only to registers and sets: omit it, or change --model")
	case losses == "" && g.AllowsLoss():
		return nil, cli.Usagef("--consistency: a history file does not record failovers and power losses: " +
			"list them with --losses, such as 10s-25s")
	case losses == "":
		return nil, nil
	case !g.AllowsLoss():
		return nil, cli.Usagef("--losses needs --consistency with failover-loss or unsynced-loss")
	}
	for period := range strings.SplitSeq(losses, ",") {
		first, last, _ := strings.Cut(strings.TrimSpace(period), "-")
		from, early := plaintext.ParseDuration(first)
		to, late := plaintext.ParseDuration(last)
		if early != nil || late != nil || to < from || to > maxLossTime {
			return nil, cli.Usagef("--losses: %q is not a period: give its start and its end, such as 10s-25s", period)
		}
		spans = append(spans, record.Span{From: from, To: to})
	}
	return spans, nil
}

// maxLossTime leaves room to add a bound to the end of a period.
const maxLossTime = record.Never - 24*time.Hour
