// Command server serves registers from bbolt or Pebble, for the measurements of crash images. Each request is one line,
// "KEY" or "KEY VALUE". The response is the value.
//
//	server bbolt|pebble DIRECTORY PORT
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/bbolt"
)

// An engine returns the value of a key. Unless value is empty, it stores that first.
type engine func(key, value []byte) (string, error)

func openBolt(dir string) (engine, error) {
	path := filepath.Join(dir, "db")
	if _, err := os.Stat(path); err != nil { // bbolt cannot open a file whose creation was interrupted
		_ = os.Remove(path + ".new")
		db, err := bbolt.Open(path+".new", 0o600, nil)
		if err != nil {
			return nil, err
		}
		root, err := os.Open(dir)
		if err = errors.Join(err, db.Close(), os.Rename(path+".new", path), root.Sync(), root.Close()); err != nil {
			return nil, err
		}
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		return nil, err
	}
	name := []byte("registers")
	return func(key, value []byte) (found string, err error) {
			if len(value) > 0 {
				return "", db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(name).Put(key, value) })
			}
			err = db.View(func(tx *bbolt.Tx) error { found = string(tx.Bucket(name).Get(key)); return nil })
			return found, err
		},
		db.Update(func(tx *bbolt.Tx) error { _, err := tx.CreateBucketIfNotExists(name); return err })
}

func openPebble(dir string) (engine, error) {
	db, err := pebble.Open(dir, &pebble.Options{MemTableSize: 64 << 10})
	return func(key, value []byte) (string, error) {
		if len(value) > 0 {
			return "", db.Set(key, value, pebble.Sync)
		}
		found, closer, err := db.Get(key)
		if errors.Is(err, pebble.ErrNotFound) {
			return "", nil
		} else if err != nil {
			return "", err
		}
		defer closer.Close()
		return string(found), nil
	}, err
}

func main() {
	engines := map[string]func(string) (engine, error){"bbolt": openBolt, "pebble": openPebble}
	if len(os.Args) != 4 || engines[os.Args[1]] == nil {
		log.Fatal("usage: server bbolt|pebble DIRECTORY PORT")
	}
	do, err := engines[os.Args[1]](os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", ":"+os.Args[3])
	var mu sync.Mutex // a read must not return a value that is not durable yet
	for err == nil {
		var connection net.Conn
		if connection, err = listener.Accept(); err != nil {
			break
		}
		go func() {
			defer connection.Close()
			for lines := bufio.NewScanner(connection); lines.Scan(); {
				key, value, _ := strings.Cut(lines.Text(), " ")
				mu.Lock()
				found, err := do([]byte(key), []byte(value))
				mu.Unlock()
				if err != nil {
					log.Fatal(err)
				}
				fmt.Fprintln(connection, found)
			}
		}()
	}
	log.Fatal(err)
}
