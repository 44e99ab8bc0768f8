package main

import (
	"net/http"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/failpoint"
	"coup/raftnode/faultfs"
	"coup/raftnode/server"
)

// breakage holds the fault injection hooks of a node under test.
type breakage struct {
	handler  http.Handler                         // nil for none
	observer func(actionlog.Action)               // observes the replica's actions, and may block it; may be nil
	ticks    func() (t server.Ticks, stop func()) // starts the replica's clock
	// messages injects faults into the node's messages. It may be nil.
	messages *bus.Unreliable
}

// combineObservers combines two action observers, either of which may be nil. The log comes first, so that it includes
// the action at which a failpoint blocks the replica.
func combineObservers(log, point func(actionlog.Action)) func(actionlog.Action) {
	if log == nil || point == nil {
		if log == nil {
			return point
		}
		return log
	}
	return func(a actionlog.Action) {
		log(a)
		point(a)
	}
}

// failpointsOf returns the file system and the fault injection hooks that the settings select.
func failpointsOf(s settings) (vfs.FS, breakage) {
	none := breakage{ticks: func() (server.Ticks, func()) { return server.Every(s.tick) }}
	switch {
	case s.failpoints:
		s.log.Warn("UNSAFE: clients of the route /faults can inject disk, clock and message faults and block the node; unsynced writes are lost when this process is killed")
		fs, disk := faultfs.NewBreakable(vfs.Default, func(torn string) {
			s.log.Error("node exits as if killed by SIGKILL", "error", torn)
			if self, err := os.FindProcess(os.Getpid()); err == nil {
				_ = self.Kill()
			}
			os.Exit(128 + int(syscall.SIGKILL)) // the first process of a container cannot kill itself
		})
		clock, points, messages := failpoint.NewClock(s.tick), failpoint.NewPoints(), &bus.Unreliable{}
		disk.Before(points.BeforeSync)
		routes := failpoint.Handler(disk, clock, messages, points)
		if !s.remoteFaults {
			routes = forThisMachine(routes)
		}
		return fs, breakage{routes, points.Tell, clock.Ticks, messages}
	case s.loseUnsynced:
		s.log.Warn("UNSAFE: unsynced writes are kept in memory and are lost when this process is killed")
		return faultfs.New(vfs.Default), none
	}
	return vfs.Default, none
}
