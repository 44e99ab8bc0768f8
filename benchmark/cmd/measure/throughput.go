package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// throughputNodes is the size of the clusters whose faults are counted.
const throughputNodes = 3

// throughputTable returns how many faults a default run of the correct node injects in a minute, in each environment.
func throughputTable(ctx context.Context, contenders []*contender, seed int) (string, error) {
	out := &grid{contenders: contenders}
	out.row("in a default minute", func(c *contender) string { return c.name + ": injections | random scripts" })
	out.row("---", func(*contender) string { return "--: | --:" })
	for _, env := range []string{"netns", "docker"} {
		runs := map[*contender]result{}
		for _, c := range contenders {
			r, err := c.run(ctx, "", seed, options{env: env, duration: time.Minute, nodes: throughputNodes})
			if err == nil {
				err = check([]result{r}, false)
			}
			if err != nil {
				return "", fmt.Errorf("%s, %s: %w", c.name, env, err)
			}
			runs[c] = r
		}
		out.row(env, func(c *contender) string { return fmt.Sprint(runs[c].injections, " | ", runs[c].episodes) })
	}
	return out.String() + "\n", nil
}

// simulatedThroughput returns the same for a CPU minute of the default plan of Simulate.
func simulatedThroughput(ctx context.Context, program string, seed int) (string, error) {
	command := exec.CommandContext(ctx, program, "-test.v", "-test.run=^TestSimulated$", "-duration", "0", "-rate", "0",
		"-nodes", fmt.Sprint(throughputNodes), "-seed", fmt.Sprint(seed), "-budget", "1m")
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	injections, scripts, err := simulatedCounts(string(output))
	if err != nil {
		return "", err
	}
	minutes := (command.ProcessState.UserTime() + command.ProcessState.SystemTime()).Minutes()
	return fmt.Sprintf("Simulate, in a CPU minute: %.0f injections and %.0f random scripts\n\n", injections/minutes,
		scripts/minutes), nil
}

var simulatedSummary = regexp.MustCompile(`(?s)([\d,]+) scripts?,.*\(([\d,]+) injections?\)`)

// simulatedCounts reads the totals in the output of Simulate.
func simulatedCounts(output string) (injections, scripts float64, _ error) {
	match := simulatedSummary.FindStringSubmatch(output)
	if match == nil {
		return 0, 0, fmt.Errorf("there are no totals in this output: %s", output)
	}
	number := func(digits string) float64 {
		n, _ := strconv.ParseFloat(strings.ReplaceAll(digits, ",", ""), 64) // the pattern admits only numbers
		return n
	}
	return number(match[2]), number(match[1]), nil
}
