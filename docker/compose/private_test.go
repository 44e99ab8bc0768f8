package compose

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func put(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
}

func TestAPrivateCopySharesNothing(t *testing.T) {
	p := parse(t, `
services:
  a:
    build: {context: DIR}
    image: store
    container_name: alpha
    ports: ["8001:80"]
    networks: {raft: {aliases: [first]}}
    volumes: ["data:/data:rw", "DIR/conf:/conf:ro", "DIR/n1:/n1:rw", "DIR/n1/log:/log:ro", "bound:/b:rw", "kept:/k:rw"]
  b: {image: tool, network_mode: bridge, scale: 2, command: ["--join=shop-b-1:7000,workshop-b-1"]}
networks: {raft: {name: raft, internal: true}, unused: {external: true}}
volumes: {data: {name: precious}, bound: {driver_opts: {o: bind, device: DIR/b}}, kept: {}}`)
	put(t, p.tool.dir, map[string]string{"conf/a": "", "n1/log/a": ""})
	o := Options{Shared: []string{"kept"}, Data: "/n1"}
	require.NoError(t, p.Check(o))
	require.Equal(t, []Copy{{p.tool.dir + "/b", true, true}, {p.tool.dir + "/n1", true, false}}, p.Copies(o))
	private, err := p.Private(&Built{images: map[string]string{"a": "built"}}, o,
		Target{Name: "run", Labels: map[string]string{"l": "v"}, Copies: "/copies", Nodes: []string{"a", "b"},
			Volumes: map[string]string{p.tool.dir + "/b": "run-b"}})
	require.NoError(t, err)
	var want any
	require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(`
services:
  a:
    image: built
    labels: {l: v}
    networks: {raft: {aliases: [a.raft, alpha, alpha.raft, first]}}
    volumes: ["data:/data:rw", "DIR/conf:/conf:ro", "/copiesDIR/n1:/n1:rw", "/copiesDIR/n1/log:/log:ro",
      "run-b:/b:nocopy", "kept:/k:rw"]
  b: {image: tool, labels: {l: v}, scale: 2, command: ["--join=run-b-1:7000,workshop-b-1"], volumes: [/n1]}
networks: {raft: {internal: true, labels: {l: v}}, default: {internal: true, labels: {l: v}}}
volumes: {data: {labels: {l: v}}, kept: {external: true, name: shop_kept},
  run-b: {external: true, name: run-b}}`, "DIR", p.tool.dir)), &want))
	wanted, err := json.Marshal(want)
	require.NoError(t, err)
	got, err := json.Marshal(private.File)
	require.NoError(t, err)
	require.JSONEq(t, string(wanted), string(got))
	require.Equal(t, "alpha", p.Services["a"]["container_name"], "the next cluster needs the original")
}

func TestWhatCannotBePrivateIsRefusedByName(t *testing.T) {
	const rest = `
volumes: {ext: {external: true, name: precious}, nfs: {driver_opts: {type: nfs}}}
networks: {lan: {driver: macvlan}, outer: {external: true}}`
	dir, err := os.MkdirTemp("", "") // the path of a socket must be short
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "s")
	listener, err := net.Listen("unix", socket)
	require.NoError(t, err)
	defer listener.Close()
	for service, entry := range map[string]string{
		"{volumes: ['ext:/d:rw']}":                             "precious",
		"{volumes: ['ext:/d:ro', '/dev/null:/null:rw']}":       "",
		"{volumes: [{type: volume, source: nfs, target: /d}]}": "nfs",
		"{volumes: ['/sys:/sys:rw']}":                          "/sys",
		"{volumes: ['" + socket + ":/s:ro']}":                  socket,
		"{networks: {outer: null}}":                            "outer",
		"{networks: {lan: null}}":                              "lan",
		"{network_mode: shop_default}":                         "a",
		"{ports: ['81:80'], command: ['10.1.2.3:81']}":         "ports",
		"{ports: [{published: 81}], command: ['10.1.2.3:81']}": "ports",
		"{ports: ['81:81'], command: ['0.0.0.0:81', 'a:81']}":  "",
		"{network_mode: host}":                                 "a",
		"{volumes_from: ['container:db:rw']}":                  "a",
		"{ports: [1], command: [host.docker.internal]}":        "ports",
	} {
		p := parse(t, "services: {a: "+service+"}"+rest)
		if entry != "" {
			require.ErrorContains(t, p.Check(Options{}), `shared = ["`+entry+`"]`, service)
		}
		require.NoError(t, p.Check(Options{Shared: strings.Fields(entry)}), service)
	}
}

func TestWhichPortsAreAdvertisedToClients(t *testing.T) {
	p := parse(t, `services: {a: {ports: ['81:80', '82:82', '8:8'], command: ['--advertise=localhost:81', 'localhost:83'],
  healthcheck: {test: [curl, 'localhost:82']}}}`)
	for port, want := range map[uint16]bool{81: true, 82: false, 83: false, 8: false} {
		require.Equal(t, want, p.Advertises(port), port)
	}
}
