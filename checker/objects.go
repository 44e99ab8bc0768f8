package checker

import (
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// Set checks a history of grow-only sets. [model.Set] has the rules.
func Set(ops []history.Op) record.Finding { return model.Set(ops) }

// Log checks a history of append-only logs. [model.Log] has the rules.
func Log(ops []history.Op) record.Finding { return model.Log(ops) }

// Queue checks a history of FIFO queues. [model.Queue] has the rules.
func Queue(ops []history.Op) record.Finding { return model.Queue(ops) }

// Lock checks a history of locks. [model.Lock] has the rules.
func Lock(ops []history.Op) record.Finding { return model.Lock(ops) }

// Counter checks a history of counters. [model.Counter] has the rules.
func Counter(ops []history.Op) record.Finding { return model.Counter(ops) }

// IDs checks a history of generated IDs. [model.IDs] has the rules.
func IDs(ops []history.Op) record.Finding { return model.IDs(ops) }

// Watch checks a history of watched registers. [model.Watch] has the rules.
func Watch(ops []history.Op) record.Finding { return model.Watch(ops) }

// Ephemeral checks a history of keys that are tied to a session. [model.Ephemeral] has the rules.
func Ephemeral(ops []history.Op) record.Finding { return model.Ephemeral(ops) }
