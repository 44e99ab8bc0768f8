package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/docker/containerpool"
	"coup/docker/containerpool/dockertestpool"
	"coup/internal/testing/fakenode"
)

// fakeDaemon is a fake Docker daemon. It runs nothing, records its requests, and rejects API versions as real daemons
// do.
type fakeDaemon struct {
	least, most int // the minor API versions that it supports
	t           *testing.T

	mu         sync.Mutex
	refused    []string // requests that no current daemon would accept
	asked      map[string]bool
	images     map[string]bool
	networks   map[string]map[string]string // labels by id
	containers map[string]*fakeContainer
}

// A fakeContainer is a container of the fake daemon.
type fakeContainer struct {
	config  container.CreateRequest
	ports   map[string][]map[string]string
	files   map[string][]byte
	running bool
	paused  bool
	code    int
	ended   chan struct{}
	serving []*httptest.Server
}

// newFakeDaemon starts a fake daemon, and makes this process use it.
func newFakeDaemon(t *testing.T, least, most int) *fakeDaemon {
	e := &fakeDaemon{
		least: least, most: most, t: t,
		asked: map[string]bool{}, images: map[string]bool{}, networks: map[string]map[string]string{},
		containers: map[string]*fakeContainer{},
	}
	server := httptest.NewServer(e)
	t.Cleanup(server.Close)
	t.Setenv("DOCKER_HOST", strings.Replace(server.URL, "http:", "tcp:", 1))
	return e
}

func (e *fakeDaemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Api-Version", fmt.Sprintf("1.%d", e.most))
	w.Header().Set("Ostype", "linux")
	if r.URL.Path == "/_ping" {
		return
	}
	var minor int
	if n, _ := fmt.Sscanf(r.URL.Path, "/v1.%d/", &minor); n != 1 || minor < e.least || minor > e.most {
		e.refuse(w, r, http.StatusBadRequest, fmt.Sprintf("client version 1.%d is not from 1.%d to 1.%d",
			minor, e.least, e.most))
		return
	}
	words := strings.Split(strings.TrimPrefix(r.URL.Path, "/"), "/")[1:]
	kind, last := words[0], words[len(words)-1]
	e.mu.Lock()
	e.asked[r.Method+" "+kind+" "+last] = true
	e.mu.Unlock()
	switch {
	case kind == "version":
		reply(w, http.StatusOK, map[string]string{"Version": "stand-in", "Os": "linux", "Arch": runtime.GOARCH})
	case kind == "volumes":
		reply(w, http.StatusOK, map[string]any{"Volumes": []string{}})
	case kind == "images":
		e.image(w, r, strings.Join(words[1:], "/"))
	case kind == "networks":
		e.network(w, r, last)
	case kind == "containers" && (last == "create" || last == "json" && len(words) == 2):
		e.all(w, r, last)
	case kind == "containers":
		e.one(w, r, words[1], last)
	default:
		e.refuse(w, r, http.StatusNotFound, "page not found")
	}
}

func (e *fakeDaemon) refuse(w http.ResponseWriter, r *http.Request, code int, why string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refused = append(e.refused, r.Method+" "+r.URL.Path)
	reply(w, code, map[string]string{"message": why})
}

func reply(w http.ResponseWriter, code int, answer any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	if answer != nil {
		_ = json.NewEncoder(w).Encode(answer)
	}
}

func (e *fakeDaemon) image(w http.ResponseWriter, r *http.Request, name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case name == "json":
		list := []map[string]any{}
		for tag := range e.images {
			list = append(list, map[string]any{"Id": tag, "RepoTags": []string{tag}})
		}
		reply(w, http.StatusOK, list)
	case name == "load":
		var manifest []struct{ RepoTags []string }
		archive, _ := io.ReadAll(r.Body)
		if !bytes.HasSuffix(archive, make([]byte, 1024)) {
			e.refused = append(e.refused, "an archive without its end")
		}
		for files := tar.NewReader(bytes.NewReader(archive)); ; {
			header, err := files.Next()
			if err != nil {
				break
			}
			if header.Name == "manifest.json" {
				_ = json.NewDecoder(files).Decode(&manifest)
			}
		}
		for _, m := range manifest {
			e.images[m.RepoTags[0]] = true
		}
		reply(w, http.StatusOK, map[string]string{"stream": "Loaded"})
	case !e.images[strings.TrimSuffix(name, "/json")]:
		reply(w, http.StatusNotFound, map[string]string{"message": "No such image"})
	case r.Method == http.MethodDelete:
		delete(e.images, name)
		reply(w, http.StatusOK, []string{})
	default:
		reply(w, http.StatusOK, map[string]string{"Id": strings.TrimSuffix(name, "/json")})
	}
}

func (e *fakeDaemon) network(w http.ResponseWriter, r *http.Request, last string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case last == "create":
		var asked struct {
			Name   string
			Labels map[string]string
		}
		_ = json.NewDecoder(r.Body).Decode(&asked)
		e.networks[asked.Name] = asked.Labels
		reply(w, http.StatusCreated, map[string]string{"Id": asked.Name})
	case r.Method == http.MethodDelete:
		delete(e.networks, last)
		w.WriteHeader(http.StatusNoContent)
	default:
		list := []map[string]any{}
		for id, labels := range e.networks {
			list = append(list, map[string]any{"Id": id, "Name": id, "Labels": labels})
		}
		reply(w, http.StatusOK, list)
	}
}

// all creates a container, or lists the containers. The list has no names, as with some daemons for containers that are
// being removed.
func (e *fakeDaemon) all(w http.ResponseWriter, r *http.Request, last string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if last == "json" {
		list := []map[string]any{}
		for id, b := range e.containers {
			list = append(list, map[string]any{"Id": id, "Labels": b.config.Labels})
		}
		reply(w, http.StatusOK, list)
		return
	}
	b := &fakeContainer{files: map[string][]byte{}, ports: map[string][]map[string]string{}}
	if err := json.NewDecoder(r.Body).Decode(&b.config); err != nil || !e.images[b.config.Image] {
		reply(w, http.StatusNotFound, map[string]string{"message": fmt.Sprint("No such image: ", b.config.Image, err)})
		return
	}
	id := r.URL.Query().Get("name")
	e.containers[id] = b
	reply(w, http.StatusCreated, map[string]string{"Id": id})
}

// start publishes the container's services: a packet agent and a node.
func (e *fakeDaemon) start(b *fakeContainer) {
	b.running, b.ended = true, make(chan struct{})
	if len(b.config.ExposedPorts) == 0 || len(b.serving) > 0 {
		return
	}
	prefix := strings.TrimPrefix(b.config.Env[0], packet.PathVariable+"=")
	for port, serves := range map[string]http.Handler{
		fmt.Sprintf("%d/tcp", agentPort):          http.StripPrefix(prefix, packet.Handler(fakeEndpoint{})),
		fmt.Sprintf("%d/tcp", cluster.ClientPort): http.NotFoundHandler(),
	} {
		server := httptest.NewServer(serves)
		e.t.Cleanup(server.Close)
		at, _ := url.Parse(server.URL)
		b.serving = append(b.serving, server)
		b.ports[port] = []map[string]string{{"HostIp": "127.0.0.1", "HostPort": at.Port()}}
	}
}

func (e *fakeDaemon) one(w http.ResponseWriter, r *http.Request, id, last string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	b := e.containers[id]
	no := func(code int, why string) { reply(w, code, map[string]string{"message": why}) }
	switch {
	case b == nil:
		no(http.StatusNotFound, "No such container")
	case last == "start" && b.running:
		w.WriteHeader(http.StatusNotModified)
	case last == "start":
		e.start(b)
		w.WriteHeader(http.StatusNoContent)
	case last == "kill" && !b.running:
		no(http.StatusConflict, "is not running")
	case last == "kill":
		if b.running, b.code = false, 137; r.URL.Query().Get("signal") == "TERM" {
			b.code = 0
		}
		close(b.ended)
		w.WriteHeader(http.StatusNoContent)
	case last == "wait":
		ended := b.ended
		e.mu.Unlock()
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		select {
		case <-ended:
		case <-r.Context().Done():
		}
		e.mu.Lock()
		_ = json.NewEncoder(w).Encode(map[string]int{"StatusCode": b.code})
	case last == "pause" || last == "unpause":
		b.paused = last == "pause"
		w.WriteHeader(http.StatusNoContent)
	case last == "logs":
		text := "a line\n"
		_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{1, 0, 0, 0}, uint32(len(text))), text...))
	case last == "archive" && r.Method == http.MethodPut:
		for files := tar.NewReader(r.Body); ; {
			header, err := files.Next()
			if err != nil {
				break
			}
			if header.Typeflag == tar.TypeReg {
				b.files[header.Name], _ = io.ReadAll(files)
			}
		}
	case last == "archive":
		wanted := path.Base(r.URL.Query().Get("path"))
		stat, _ := json.Marshal(container.PathStat{Name: wanted})
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(stat))
		var all []file
		if content, one := b.files[wanted]; one {
			all = []file{{wanted, 0o644, content}}
		} else {
			for name, content := range b.files {
				all = append(all, file{"data/" + name, 0o644, content})
			}
		}
		packed, _ := pack(all...)
		_, _ = io.Copy(w, bytes.NewReader(packed))
	case last == "json":
		answer := map[string]any{"Id": id, "Image": b.config.Image, "NetworkSettings": map[string]any{"Ports": b.ports}}
		if b.running {
			answer["State"] = map[string]any{"Running": true, "Paused": b.paused, "Pid": 1}
		}
		reply(w, http.StatusOK, answer)
	case r.Method == http.MethodDelete:
		if b.running {
			b.running = false
			close(b.ended)
		}
		delete(e.containers, id)
		w.WriteHeader(http.StatusNoContent)
	default:
		e.refused = append(e.refused, r.Method+" "+r.URL.Path)
		no(http.StatusNotFound, "page not found")
	}
}

// fakeEndpoint is a packet agent that receives every probe.
type fakeEndpoint struct{ packet.Endpoint }

func (fakeEndpoint) List(context.Context) ([]packet.Dropped, error)                    { return nil, nil }
func (fakeEndpoint) Send(context.Context, netip.Addr, []uint64) error                  { return nil }
func (fakeEndpoint) Disturb(context.Context, []packet.Peer, cluster.Degradation) error { return nil }
func (fakeEndpoint) Calm(context.Context, []packet.Peer, cluster.Disturbance) error    { return nil }
func (fakeEndpoint) Interfaces(context.Context) (map[string][]netip.Prefix, error)     { return nil, nil }
func (fakeEndpoint) Features(context.Context) ([]cluster.Capability, error)            { return nil, nil }
func (fakeEndpoint) Received(_ context.Context, nonces []uint64, _ time.Duration) (packet.Arrived, error) {
	return packet.Arrived{Count: len(nonces)}, nil
}

// emptyProgram writes the shortest file that looks like a static binary for this CPU architecture.
func emptyProgram(t *testing.T, mark byte) string {
	t.Helper()
	header := make([]byte, 64)
	copy(header, "\x7fELF\x02\x01\x01")
	machine := map[string]byte{"amd64": 62, "arm64": 183}[runtime.GOARCH]
	header[16], header[18], header[20], header[52] = 2, machine, 1, 64 // executable, version 1, size of this header
	name := filepath.Join(t.TempDir(), "program")
	require.NoError(t, os.WriteFile(name, append(header, mark), 0o755))
	return name
}

// Catches requests that current Docker daemons reject, such as those for old API versions or for the legacy builder,
// and responses that are misinterpreted.
func TestEveryRequestOnOldAndNewEngines(t *testing.T) {
	t.Run("moby", func(t *testing.T) { testEveryRequest(t, Environment{}) })
	t.Run("dockertest", func(t *testing.T) { testEveryRequest(t, Environment{Library: viaDockertest}) })
}

// viaDockertest makes a test run its containers as the command line does.
var viaDockertest containerpool.Library = dockertestpool.Library{}

func testEveryRequest(t *testing.T, on Environment) {
	for _, versions := range [][2]int{{24, 41}, {24, 47}, {44, 52}, {40, 99}} {
		t.Run(fmt.Sprintf("1.%d to 1.%d", versions[0], versions[1]), func(t *testing.T) {
			e := newFakeDaemon(t, versions[0], versions[1])
			ctx := t.Context()
			on.Agent = emptyProgram(t, 0)
			c, err := on.Start(ctx, cluster.Options{
				Run: "standin", Nodes: 2, Software: fakenode.System{}, Binary: emptyProgram(t, 1), Dir: t.TempDir(),
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = c.Close(context.Background()) }) // otherwise open wait requests block the fake daemon
			d := c.(*containers)
			require.NoError(t, d.Kill(ctx, "n1"))
			require.ErrorIs(t, d.Kill(ctx, "n1"), os.ErrProcessDone)
			require.NoError(t, d.Switch(ctx, "n1", emptyProgram(t, 2)))
			require.NoError(t, d.Restart(ctx, "n1"))
			_, err = d.Runs(ctx, "n1")
			require.NoError(t, err)
			require.NoError(t, d.Pause(ctx, "n2"))
			state, err := d.Process(ctx, "n2")
			require.NoError(t, err)
			require.Equal(t, "paused", state.State)
			require.NoError(t, d.Resume(ctx, "n2"))
			require.NoError(t, d.Stop(ctx, "n2"))
			require.NoError(t, d.SetBack(ctx, "n2", map[string][]byte{"a": []byte("b")}))
			require.NoError(t, d.Overwrite(ctx, "n2", "a", []byte("c")))
			files, err := d.Files(ctx, "n2")
			require.NoError(t, err)
			require.Equal(t, "c", string(files["a"]))
			_, err = d.Add(ctx, "")
			require.NoError(t, err)
			require.NoError(t, c.Collect(ctx, true))

			kept, err := on.Clean(ctx, CleanOptions{Images: true})
			require.NoError(t, err)
			require.Empty(t, kept, "the run is alive")
			require.NoError(t, c.Close(ctx))
			require.Empty(t, e.containers)
			require.Empty(t, e.networks)
			removed, err := on.Clean(ctx, CleanOptions{Images: true})
			require.NoError(t, err)
			require.Len(t, removed, 3, "the images of the agent and of two nodes")
			require.Empty(t, e.refused)
			for _, request := range []string{"POST images load", "POST containers create", "POST containers wait",
				"GET containers logs", "PUT containers archive"} {
				require.True(t, e.asked[request], request)
			}
		})
	}
}

// Catches a stop that counts as unclean only because a Go program handles no signals, and a failure during shutdown
// that counts as clean.
func TestCleanExitCodes(t *testing.T) {
	require.True(t, isCleanExit(cluster.Stop{}, 2))
	require.True(t, isCleanExit(cluster.Stop{}, 143))
	require.False(t, isCleanExit(cluster.Stop{}, 1))
	require.False(t, isCleanExit(cluster.Stop{Codes: []int{0}}, 2))
}
