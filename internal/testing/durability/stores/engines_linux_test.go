package stores

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/bbolt"
)

// A store is an open storage engine. Nobody ever closes it.
type store interface {
	put(key int, value string) error
	get(key int) (string, error) // empty for a missing key
}

// engines open a store in a directory, with syncing on or off.
var engines = map[string]func(dir string, sync bool) (store, error){
	"sqlite-journal": func(dir string, sync bool) (store, error) { return openSQLite(dir, "DELETE", "EXTRA", sync) },
	"sqlite-wal":     func(dir string, sync bool) (store, error) { return openSQLite(dir, "WAL", "FULL", sync) },
	"redis":          openRedis,
	"bbolt":          openBolt,
	"pebble":         openPebble,
}

// sqlite drives the sqlite3 shell.
type sqlite struct {
	in  io.Writer
	out *bufio.Reader
}

func openSQLite(dir, journal, synchronous string, sync bool) (store, error) {
	if !sync {
		synchronous = "OFF"
	}
	shell := exec.Command("sqlite3", "-bail", filepath.Join(dir, "db"))
	shell.Stderr = os.Stderr
	in, inErr := shell.StdinPipe()
	out, outErr := shell.StdoutPipe()
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		return nil, err
	}
	s := sqlite{in, bufio.NewReader(out)}
	// A small checkpoint interval makes SQLite reuse its WAL often.
	result, err := s.run(`PRAGMA synchronous=%s; PRAGMA journal_mode=%s; PRAGMA wal_autocheckpoint=20;
		CREATE TABLE IF NOT EXISTS kv (k INTEGER PRIMARY KEY, v); PRAGMA integrity_check`, synchronous, journal)
	if err == nil && result != "ok" {
		err = errors.New(result)
	}
	return s, err
}

// run executes statements and returns the last line of their output.
func (s sqlite) run(format string, args ...any) (last string, err error) {
	if _, err := fmt.Fprintf(s.in, format+";\nSELECT 'end';\n", args...); err != nil {
		return "", err
	}
	for {
		line, err := s.out.ReadString('\n')
		if err != nil || line == "end\n" {
			return last, err
		}
		last = strings.TrimSpace(line)
	}
}

func (s sqlite) put(key int, value string) error {
	_, err := s.run("REPLACE INTO kv VALUES (%d, '%s')", key, value)
	return err
}

func (s sqlite) get(key int) (string, error) { return s.run("SELECT v FROM kv WHERE k = %d", key) }

type redis struct {
	conn net.Conn
	in   *bufio.Reader
}

func openRedis(dir string, sync bool) (store, error) {
	socket, policy := dir+".sock", map[bool]string{true: "always", false: "no"}[sync]
	_ = os.Remove(socket) // left by the last start, if any
	// Redis refuses to load a log that ends in zeros. If the repair fails, so does the start.
	repair := exec.Command("redis-check-aof", "--fix", filepath.Join(dir, "appendonlydir", "appendonly.aof.manifest"))
	repair.Stdin = strings.NewReader("y\n")
	_ = repair.Run()
	server := exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--dir", dir, "--save", "",
		"--appendonly", "yes", "--appendfsync", policy, "--auto-aof-rewrite-min-size", "100kb", "--hz", "500",
		"--loglevel", "warning")
	server.Stdout, server.Stderr = os.Stderr, os.Stderr
	if err := server.Start(); err != nil {
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- server.Wait() }()
	for range 10_000 {
		if conn, err := net.Dial("unix", socket); err == nil {
			r := redis{conn, bufio.NewReader(conn)}
			if _, err := r.get(0); err == nil { // an error while it loads its data
				return r, nil
			}
			_ = conn.Close()
		}
		select {
		case err := <-exited:
			return nil, fmt.Errorf("redis-server exited: %w", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil, errors.New("redis-server does not respond")
}

// run sends an inline command and returns the bulk string in the response, if there is one.
func (r redis) run(format string, args ...any) (string, error) {
	if _, err := fmt.Fprintf(r.conn, format+"\r\n", args...); err != nil {
		return "", err
	}
	line, err := r.in.ReadString('\n')
	switch {
	case err != nil || line[0] == '+' || line == "$-1\r\n":
		return "", err
	case line[0] != '$':
		return "", errors.New(line)
	}
	line, err = r.in.ReadString('\n')
	return strings.TrimSpace(line), err
}

func (r redis) put(key int, value string) error {
	_, err := r.run("SET %d %s", key, value)
	return err
}

func (r redis) get(key int) (string, error) { return r.run("GET %d", key) }

type bolt struct{ db *bbolt.DB }

var bucket = []byte("kv")

func openBolt(dir string, sync bool) (store, error) {
	db, err := bbolt.Open(filepath.Join(dir, "db"), 0o600, &bbolt.Options{NoSync: !sync})
	if err != nil {
		return nil, err
	}
	return bolt{db}, db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists(bucket)
		for problem := range tx.Check() {
			err = errors.Join(err, problem)
		}
		return err
	})
}

func (b bolt) put(key int, value string) error {
	return b.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Put(encode(key), []byte(value)) })
}

func (b bolt) get(key int) (value string, err error) {
	err = b.db.View(func(tx *bbolt.Tx) error {
		value = string(tx.Bucket(bucket).Get(encode(key)))
		return nil
	})
	return value, err
}

func encode(key int) []byte { return strconv.AppendInt(nil, int64(key), 10) }

type pebbleStore struct {
	db      *pebble.DB
	options *pebble.WriteOptions
}

func openPebble(dir string, sync bool) (store, error) {
	// A small memtable makes Pebble flush, compact and recycle its logs often.
	db, err := pebble.Open(dir, &pebble.Options{MemTableSize: 64 << 10})
	return pebbleStore{db, &pebble.WriteOptions{Sync: sync}}, err
}

func (p pebbleStore) put(key int, value string) error {
	return p.db.Set(encode(key), []byte(value), p.options)
}

func (p pebbleStore) get(key int) (string, error) {
	value, closer, err := p.db.Get(encode(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	text := string(value)
	return text, closer.Close()
}
