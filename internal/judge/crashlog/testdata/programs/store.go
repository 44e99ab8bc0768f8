// Store crashes with the bug in its first argument. See record.py for the others.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strconv"
)

type segment struct{ size int }

var (
	last     *segment
	key, dir = os.Args[2], os.Args[4]
	n, _     = strconv.Atoi(os.Args[3])
)

func replayLog()    { println(last.size) }
func loadSnapshot() { println(last.size) }
func readHeader()   { println(binary.BigEndian.Uint64(make([]byte, n%8))) }
func entryAt()      { println(make([]int, 3)[n]) }
func renewLease()   { log.Panicf("lease of client %s expired %d ms ago (%p)", key, n, &key) }
func readTerm()     { must(strconv.Atoi(key)) }
func readVote()     { must(strconv.Atoi(key)) }

func must(_ int, err error) {
	if err != nil {
		panic(err)
	}
}

func guarded(f func()) {
	defer func() { panic(fmt.Sprint("apply failed: ", recover())) }()
	f()
}

func giveUp(err error) {
	err = fmt.Errorf("create the raft node: open the storage engine: recover %s/%06d.wal: %w", dir, n, err)
	if os.Args[5] == "2" {
		slog.New(slog.NewJSONHandler(os.Stderr, nil)).Error("cannot reload", "error", err)
		os.Exit(1)
	}
	log.Fatal("fatal: failed to start the server: ", err)
}

func main() {
	log.Print("INFO serving ", dir)
	bug := map[string]func(){"replay": replayLog, "snapshot": loadSnapshot, "header": readHeader, "entry": entryAt,
		"lease": renewLease, "term": readTerm, "vote": readVote,
		"checksum": func() { giveUp(fmt.Errorf("checksum mismatch for key %q", key)) },
		"newer":    func() { giveUp(errors.New("snapshot is newer than the log")) }}[os.Args[1]]
	switch os.Args[5] {
	case "0":
		bug()
	case "1":
		go bug()
		select {}
	}
	guarded(bug)
}
