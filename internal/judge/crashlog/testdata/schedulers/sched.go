// Sched is a job scheduler with deliberate bugs. Usage: sched BUG NUMBER STYLE.
package main

import (
	"fmt"
	"os"
	"strconv"
)

type job struct {
	parent *job
	tries  int
}

type queue[T any] struct{ items []T }

func (q *queue[T]) at(i int) T { return q.items[i] }

type scheduler struct {
	jobs  map[int]*job
	ready queue[int]
}

func (s *scheduler) retry(id int)      { s.jobs[id].tries++ }
func (s *scheduler) cancel(id int)     { s.jobs[id].parent = nil }
func (j *job) inherit()                { j.tries = j.parent.tries }
func (s *scheduler) next(i int) int    { return s.ready.at(i) }
func (s *scheduler) steal(i int) int   { return s.ready.items[i/2] }
func weekday(fields []string) string   { return fields[4] }
func spool(id int, kind string) string { return fmt.Sprintf("spool/%06d.%s", id, kind) }

func fatal(step string, err error) {
	err = fmt.Errorf("start scheduler: %w", fmt.Errorf("%s: %w", step, err))
	switch os.Args[3] {
	case "json":
		fmt.Printf("{\"level\":\"fatal\",\"pid\":%d,\"msg\":%q}\n", os.Getpid(), err)
	case "color":
		fmt.Printf("\x1b[31mFATAL\x1b[0m %v\n", err)
	default:
		fmt.Printf("FATAL %v\n", err)
	}
	os.Exit(1)
}

func serve(n int) {
	if os.Args[3] == "wrapped" {
		defer func() { panic(fmt.Errorf("request %d: %v", n, recover())) }()
	}
	s := &scheduler{}
	switch os.Args[1] {
	case "retry":
		s.retry(n)
	case "cancel":
		s.cancel(n)
	case "inherit":
		new(job).inherit()
	case "next":
		s.next(n)
	case "steal":
		s.steal(n)
	case "weekday":
		weekday(make([]string, n%4))
	case "load":
		_, err := os.ReadFile(spool(n, "job"))
		fatal("load queue", err)
	case "lease":
		_, err := os.ReadFile(spool(n, "lease"))
		fatal("renew lease", err)
	case "commit":
		fatal("load queue", os.Rename(spool(n, "tmp"), spool(n, "job")))
	}
}

func main() {
	n, _ := strconv.Atoi(os.Args[2])
	fmt.Printf("INFO scheduling %d jobs\n", n)
	if os.Args[3] == "thread" {
		go serve(n)
		select {}
	}
	serve(n)
}
