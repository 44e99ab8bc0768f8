// Leasestore is a register store with a split brain, for the acceptance tests in Kubernetes. Its leader holds a Lease
// in the API server, and caches the files of a volume that all nodes share. When it cannot renew the Lease, it keeps
// leading. The nodes never connect to each other, so only a partition from the API server exposes the bug.
//
// A request is one line: empty for the node's role, "KEY" for a read, and "KEY VALUE" for a write.
package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// expiry is how long a Lease must stay unchanged before another node takes it.
const expiry = 5 * time.Second

var (
	name     = flag.String("name", "", "name of this node")
	leaseURL = flag.String("lease", "", "`URL` of the Lease in the API server")
	data     = flag.String("data", "/data", "shared `directory`")
	account  = flag.String("account", "/var/run/secrets/kubernetes.io/serviceaccount", "`directory` with ca.crt and token")
)

type store struct {
	mu    sync.Mutex
	cache map[string]string // nil unless the node leads
}

func main() {
	flag.Parse()
	authority, err := os.ReadFile(filepath.Join(*account, "ca.crt"))
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	s := &store{}
	go s.campaign(&http.Client{Timeout: 2 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}})
	listener, err := net.Listen("tcp", ":4100")
	for err == nil {
		var conn net.Conn
		if conn, err = listener.Accept(); err == nil {
			go s.serve(conn)
		}
	}
	log.Fatal(err)
}

type lease struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion"` // makes an update conditional
	} `json:"metadata"`
	Spec struct {
		HolderIdentity string `json:"holderIdentity"`
		RenewTime      string `json:"renewTime"`
	} `json:"spec"`
}

// campaign takes and renews the Lease.
func (s *store) campaign(client *http.Client) {
	version, changed := "", time.Now()
	for range time.Tick(500 * time.Millisecond) {
		var l lease
		err := call(client, http.MethodGet, &l)
		if err == nil && l.Metadata.ResourceVersion != version {
			version, changed = l.Metadata.ResourceVersion, time.Now()
		}
		holder := l.Spec.HolderIdentity
		if err == nil && (holder == *name || holder == "" || time.Since(changed) > expiry) {
			l.Spec.HolderIdentity, l.Spec.RenewTime = *name, time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")
			err = call(client, http.MethodPut, &l)
		}
		s.mu.Lock()
		switch {
		case err != nil: // the bug: a leader must step down before its Lease expires
			log.Print(err)
		case l.Spec.HolderIdentity != *name:
			s.cache = nil
		case s.cache == nil:
			s.cache = map[string]string{}
		}
		s.mu.Unlock()
	}
}

// call reads or updates the Lease.
func call(client *http.Client, method string, l *lease) error {
	token, err := os.ReadFile(filepath.Join(*account, "token"))
	var body []byte
	if err == nil && method == http.MethodPut {
		body, err = json.Marshal(l)
	}
	if err != nil {
		return err
	}
	request, err := http.NewRequest(method, *leaseURL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s the Lease: %s", method, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(l)
}

func (s *store) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), " ")
		response, err := s.respond(key, value)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Fprintln(conn, response)
	}
}

func (s *store) respond(key, value string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := filepath.Join(*data, hex.EncodeToString([]byte(key)))
	switch _, cached := s.cache[key]; {
	case s.cache == nil:
		return "follower", nil
	case key == "":
		return "leader", nil
	case value != "":
		s.cache[key] = value
		return "=" + value, errors.Join(os.WriteFile(path+*name, []byte(value), 0o644), os.Rename(path+*name, path))
	case !cached:
		stored, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		s.cache[key] = string(stored)
	}
	return "=" + s.cache[key], nil
}
