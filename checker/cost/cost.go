// Package cost benchmarks "coup check" on synthetic histories of increasing length, and compares it with Porcupine.
package cost

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"coup/internal/format"
	"coup/internal/process"
)

// Recordings lists the histories to measure: first increasing lengths, then hard cases, then transactions.
var Recordings = []Recording{
	{Ops: 10_000, Clients: 10, Keys: 1, Search: true},
	{Ops: 100_000, Clients: 10, Keys: 1, Search: true},
	{Ops: 1_000_000, Clients: 10, Keys: 1},
	{Ops: 10_000_000, Clients: 10, Keys: 1},
	{Ops: 10_000, Clients: 10, Keys: 1, Unknown: 0.05, Search: true},
	{Ops: 100_000, Clients: 10, Keys: 1, Unknown: 0.05, Search: true},
	{Ops: 1_000_000, Clients: 10, Keys: 1, Unknown: 0.05},
	{Ops: 10_000_000, Clients: 10, Keys: 1, Unknown: 0.05},
	{Ops: 100_000, Clients: 100, Keys: 1, Unknown: 0.1},
	{Ops: 1_000_000, Clients: 5, Keys: 1000, Search: true},
	{Ops: 10_000, Clients: 50, Keys: 1, Unknown: 0.05, Silent: true, Search: true},
	{Ops: 1_000_000, Clients: 10, Keys: 1, Unknown: 0.05, Silent: true},
	{Ops: 100_000, Clients: 5, Lists: true},
	{Ops: 1_000_000, Clients: 5, Lists: true},
	{Ops: 1_000_000, Clients: 100, Lists: true},
	{Ops: 5_000_000, Clients: 20, Lists: true},
}

// Usage is the wall time, CPU time and memory that a check used.
type Usage struct {
	Took, Processor time.Duration
	Memory          int64 // peak, in bytes
	GaveUp          bool
}

// A Row holds the measurements for one Recording.
type Row struct {
	Recording
	Own       Usage
	Porcupine *Usage // nil if Porcupine was not run
}

// Measure generates a history and measures `program check FILE` on it. If r.Search is set, it also measures Porcupine,
// with `program check FILE --search`. The history is stored temporarily in dir.
func Measure(ctx context.Context, program, dir string, r Recording) (row Row, err error) {
	path := filepath.Join(dir, "history.jsonl")
	file, err := os.Create(path)
	if err == nil {
		defer os.Remove(path)
		w := bufio.NewWriterSize(file, 1<<20)
		err = errors.Join(r.Write(w), w.Flush(), file.Close())
	}
	if err != nil {
		return row, fmt.Errorf("record a history: %w", err)
	}
	row.Recording = r
	if row.Own, err = check(ctx, program, path); err == nil && row.Own.GaveUp {
		err = fmt.Errorf("a correct history did not pass: %d operations by %d clients", r.Ops, r.Clients)
	}
	if err == nil && r.Search {
		row.Porcupine = new(Usage)
		*row.Porcupine, err = check(ctx, program, path, "--search")
	}
	return row, err
}

func check(ctx context.Context, program, path string, flags ...string) (Usage, error) {
	begun := time.Now()
	run := exec.CommandContext(ctx, program, append([]string{"check", path}, flags...)...)
	var exit *exec.ExitError
	if err := run.Run(); err != nil && !errors.As(err, &exit) {
		return Usage{}, fmt.Errorf("check a history: %w", err)
	}
	p := run.ProcessState
	return Usage{time.Since(begun), p.UserTime() + p.SystemTime(), process.PeakMemory(p), p.ExitCode() != 0}, ctx.Err()
}

// failedCASReports describes, by Recording.Silent, what a failed cas reports. Histories from other tools rarely
// include the value found.
var failedCASReports = map[bool]string{false: "the value", true: "nothing"}

// Tables formats the rows as two tables, one for registers and one for transactions. The ratio compares CPU time, which
// other programs disturb least.
func Tables(rows []Row) (registers, transactions [][]string) {
	registers = [][]string{{"operations", "clients", "keys", "unknown", "failed cas reports", "coup check", "CPU time",
		"memory", "Porcupine", "ratio"}}
	transactions = [][]string{{"transactions", "clients", "coup check", "CPU time", "memory",
		"CPU time per transaction"}}
	for _, r := range rows {
		usage := []string{format.Seconds(r.Own.Took), format.Seconds(r.Own.Processor),
			fmt.Sprintf("%d MiB", r.Own.Memory>>20)}
		if r.Lists {
			each := fmt.Sprintf("%.1fµs", r.Own.Processor.Seconds()*1e6/float64(r.Ops))
			transactions = append(transactions,
				append(append([]string{format.Count(r.Ops), fmt.Sprint(r.Clients)}, usage...), each))
			continue
		}
		other, ratio := "not tried", ""
		if p := r.Porcupine; p != nil {
			other, ratio = format.Seconds(p.Processor),
				fmt.Sprintf("%.0f", p.Processor.Seconds()/r.Own.Processor.Seconds())
			if p.GaveUp {
				other, ratio = "gave up after "+other, "over "+ratio
			}
		}
		row := []string{format.Count(r.Ops), fmt.Sprint(r.Clients), format.Count(r.Keys),
			fmt.Sprintf("%.0f %%", 100*r.Unknown), failedCASReports[r.Silent]}
		registers = append(registers, append(append(row, usage...), other, ratio))
	}
	return registers, transactions
}
