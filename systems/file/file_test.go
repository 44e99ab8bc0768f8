package file

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// answersVariable makes the test binary a client program that responds with these lines, and repeats the last one
// forever. An empty line means no response, and "!" makes the program exit.
const answersVariable = "COUP_TEST_ANSWERS"

func TestMain(m *testing.M) {
	script, acts := os.LookupEnv(answersVariable)
	if !acts {
		os.Exit(m.Run())
	}
	responses := strings.Split(script, "\n")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if strings.Contains(lines.Text(), `"op":"hello"`) {
			fmt.Println(`{"result":"ok"}`)
			continue
		}
		switch responses[0] {
		case "":
		case "!":
			fmt.Fprintln(os.Stderr, "a bug of the client")
			os.Exit(3)
		default:
			fmt.Println(responses[0])
		}
		if len(responses) > 1 {
			responses = responses[1:]
		}
	}
	os.Exit(0)
}

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "store.toml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// Catches a file whose mistake shows only when the cluster is started, or never.
func TestReadRefuses(t *testing.T) {
	const start, client = "start = [\"x\"]\n", "client = [\"y\"]\n"
	for text, want := range map[string]string{
		"":                                      "start is missing",
		"like = \"store.toml\"":                 "like must name a file in the same directory",
		"like = \"../store.toml\"":              "like must name a file in the same directory",
		"like = \"other.toml\"":                 "other.toml: no such file",
		start:                                   "client is missing",
		start + "clinet = 1":                    "line 2: there is no key clinet",
		start + client + "start = 1":            "line 3",
		client + "image = \"a\"\nbuild = \"b\"": "keep only one",
		start + client + "user = \"me\"":        "only to an image",
		client + "project = \"a\"\nstart = [\"x\"]":                       "remove start",
		start + client + "nodes = [\"a\"]":                                "only with project or compose",
		start + client + "[service.a]\nimage = \"a\"":                     "only if the nodes have one",
		start + client + "[service.id]\nstart = [\"a\"]":                  "not a valid name",
		start + client + "nodes = 0":                                      "not a number from 1",
		start + client + "nodes = \"a\"":                                  "neither a number",
		client + "project = \"a\"\nnodes = 3":                             "list the services",
		client + "project = \"a\"\nnodes = [3]":                           "not a service name",
		start + client + "ports = [70000]":                                "not a valid port",
		start + client + "ready = \"soon\"":                               "not a duration of up to",
		"start = [\"x\", \"{prot}\"]\n" + client:                          "unknown placeholder {prot}",
		start + client + "workloads = []":                                 "at least one",
		start + client + "workloads = [\"juggle\"]":                       "there is no workload",
		start + client + "[files]\n\"../a\" = \"\"":                       "must be a file name without a directory",
		start + client + "[environment]\nA = \"{nothing}\"":               "unknown placeholder {nothing}",
		start + client + "[fault.a]\nbegin = [\"x\"]":                     "fault.a: proof is missing",
		start + client + "[fault.a]\nproof = [\"x\"]":                     "fault.a: begin is missing",
		start + client + "[fault.a]\nside = [\"x\"]\nend = [\"x\"]":       "omit begin, end and proof",
		start + client + "[fault.none]\nbegin = [\"x\"]\nproof = [\"x\"]": "none means a run without faults",
		start + client +
			"[fault.a]\nbegin = [\"x\", \"{nobody}\"]\nproof = [\"x\"]": "fault.a: \"{nobody}\": unknown placeholder {nobody}",
		start + client + "[fault.a]\nbegin = [\"x\"]\nproof = [\"x\"]\ntimeout = \"1\"": "fault.a: timeout",
		start + client + "[fault.a]\nbegin = [\"x\"]\nproof = [\"x\"]\non = \"n1\"":     "neither leader nor follower",
		start + client +
			"[fault.a]\nbegins = [\"x\"]": "there is no key fault.a.begins",
		client + "project = \"a\"\n[fault.a]\nbegin = [\"x\", \"{data}\"]\nproof = [\"x\"]": "unknown placeholder {data}",
		client + "unit = \"a\"\nproject = \"b\"":                                            "project and unit each define",
		client + "unit = \"a\"\nstart = [\"x\"]":                                            "remove start",
		client + "unit = \"--now\"":                                                         "not a valid unit name",
		client + "pidfile = \"/a\"":                                                         "requires start",
		client + "pidfile = \"a\"\nstart = [\"x\"]":                                         "absolute path",
		client + "pidfile = \"/a\"\nstart = [\"x\", \"{id}\"]":                              "no placeholders",
		start + client + "data = \"/a\"":                                                    "already running",
		// Typographic characters, as word processors and web pages produce them.
		"start = [“x”]\n" + client:                         `line 1: “ is a typographic quotation mark: use "`,
		"start = [\"x”]\n" + client:                        `line 1: ” is a typographic quotation mark: use "`,
		start + "client = [\n  \"y\",\n  ‘z’\n]":           `line 4: ‘ is a typographic quotation mark`,
		"start\u00a0= [\"x\"]\n" + client:                  "line 1: found a special space character (U+00A0)",
		start + client + "\u2003name = \"a\"":              "line 3: found a special space character (U+2003)",
		start + client + "name = \"“a”\"\nseparator":       "line 4: ",
		"start = [\"x\", \"-l\u00a0{port}\"]\n" + client:   "found a special space character (U+00A0)",
		"start = [\"x\", \"–listen\"]\n" + client:          "write - or --",
		start + client + "# “a”\nname = \"“a”\"\nname = 1": "line 5: ",
	} {
		_, err := Read(write(t, text))
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "\n")
	}
}

// Catches a system that already runs on machines and is looked for in containers, or started again.
func TestSystemsOnMachines(t *testing.T) {
	for text, want := range map[string]cluster.Attachment{
		"unit = \"a\"\ndata = \"/d\"":              {Unit: "a", Data: "/d"},
		"pidfile = \"/a\"\nstart = [\"b\", \"c\"]": {PIDFile: "/a", Start: []string{"b", "c"}},
	} {
		s, err := Read(write(t, text+"\nclient = [\"sh\"]"))
		require.NoError(t, err)
		require.Equal(t, &want, s.Traits().Attached)
		require.False(t, s.Traits().Containers)
		_, err = s.Process(cluster.Launch{})
		require.ErrorContains(t, err, "is already running")
	}
}

// Catches a node that is started with another node's address, or without its peers.
func TestPlaceholders(t *testing.T) {
	s, err := Read(write(t, `start = ["sh", "--me", "{id}@{address}:{port}", "--all={peers}", "{data}/x", "{{}"]
peer = "{number}=http://{address}:7"
separator = ";"
client = ["sh"]
files = { "a.conf" = "I am {id}, {files}" }
environment = { ME = "{id}" }`))
	require.NoError(t, err)
	n1, n2 := cluster.Member{ID: "n1", Address: "10.0.0.1"}, cluster.Member{ID: "n2", Address: "10.0.0.2"}
	l := cluster.Launch{Member: n2, Peers: []cluster.Member{n1, n2}, Data: "/d", Kept: "/k",
		NodeArguments: []string{"-v"}}
	p, err := s.Process(l)
	require.NoError(t, err)
	require.Equal(t, cluster.Process{
		Arguments: []string{"--me", "n2@10.0.0.2:4100", "--all=1=http://10.0.0.1:7;2=http://10.0.0.2:7", "/d/x", "{{}",
			"-v"},
		Environment: []string{"ME=n2"}, Files: map[string][]byte{"a.conf": []byte("I am n2, /k")}, Project: s.dir,
	}, p)

	s, err = Read(write(t, `image = "store:1"
start = ["--port={port}"]
port = 8080
ports = [9090]
ready = "90s"
client = ["sh"]`))
	require.NoError(t, err)
	p, err = s.Process(l)
	require.NoError(t, err)
	require.Equal(t, cluster.Process{Image: "store:1", Arguments: []string{"--port=8080", "-v"},
		Files: map[string][]byte{}, Project: s.dir}, p)
	require.Equal(t, cluster.Traits{Containers: true, Port: 8080, Ports: []int{9090}, Start: 90 * time.Second}, s.Traits())

	s, err = Read(write(t, `start = ["sh", "--ledger={ledger}"]
client = ["sh"]
[service.ledger]
start = ["sh", "--for={peers}"]`))
	require.NoError(t, err)
	require.Equal(t, []string{"ledger"}, s.Traits().Services)
	l.Services = []cluster.Member{{ID: "ledger", Address: "10.0.0.9"}}
	p, err = s.Process(l)
	require.NoError(t, err)
	require.Equal(t, []string{"--ledger=10.0.0.9", "-v"}, p.Arguments)
	l.Begins, l.Member = cluster.Auxiliary, l.Services[0]
	p, err = s.Process(l)
	require.NoError(t, err)
	require.Equal(t, []string{"--for=n1=10.0.0.1,n2=10.0.0.2"}, p.Arguments)
	require.Equal(t, "sh", filepath.Base(p.Program))
	l.Begins = cluster.Join
	_, err = s.Process(l)
	require.ErrorContains(t, err, "does not support this kind of joining node")
}

// Catches a run that is rejected although the file allows only one workload.
func TestTheFileChoosesTheWorkload(t *testing.T) {
	for workloads, want := range map[string]string{"": "", `workloads = ["set", "registers"]`: "",
		`workloads = ["set", "log"]`: "set"} {
		s, err := Read(write(t, "start = [\"sh\"]\nclient = [\"sh\"]\n"+workloads))
		require.NoError(t, err)
		require.Equal(t, want, systems.WorkloadOf(s, ""))
		require.Equal(t, "log", systems.WorkloadOf(s, "log"))
	}
}

// Catches a server that refuses to run as root, without an early warning that it cannot start here.
func TestANodeThatChangesItsUserIsReported(t *testing.T) {
	for text, want := range map[string]string{
		`start = ["sh", "-c", "exec server"]`:                                      "",
		`start = ["runuser", "-u", "me", "server"]`:                                "runuser",
		"start = [\"sh\", \"{files}/a\"]\nfiles = { a = \"exec gosu me server\" }": "gosu",
		`start = ["sh", "-c", "chown me . || exec unshare --map-user=me server"]`:  "",
		`start = ["sh", "start.sh"]`:                                               "chown",
	} {
		path := write(t, text+"\nclient = [\"sh\"]")
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "start.sh"), []byte("chown me /data"), 0o644))
		s, err := Read(path)
		require.NoError(t, err)
		require.Equal(t, want, s.ChangesUser())
	}
}

// Catches a service without an image that is not given one, and a node that is looked for in an image although the user
// disabled it.
func TestWithAndWithoutTheImage(t *testing.T) {
	text := `image = "store:1"
nodes = 1
start = ["sh", "-c", "server"]
client = ["sh"]
[service.ledger]
start = ["cat", "x"]`
	s, err := Read(write(t, text))
	require.NoError(t, err)
	require.Equal(t, 1, s.Traits().Nodes)
	node, ledger := cluster.Launch{ID: "n1"}, cluster.Launch{ID: "ledger",
		Begins: cluster.Auxiliary}
	p, err := s.Process(ledger)
	require.NoError(t, err)
	require.Equal(t, cluster.Process{Image: "store:1", Arguments: []string{"cat", "x"}, Files: map[string][]byte{},
		Project: s.dir}, p)

	require.NoError(t, s.Unpack())
	require.False(t, s.Traits().Containers)
	p, err = s.Process(node)
	require.NoError(t, err)
	require.Equal(t, cluster.Process{Arguments: []string{"-c", "server"}, Files: map[string][]byte{},
		Project: s.dir}, p)
	p, err = s.Process(ledger)
	require.NoError(t, err)
	require.Equal(t, "cat", filepath.Base(p.Program))
	require.Empty(t, p.Image)

	for without, want := range map[string]string{
		`start = ["sh", "-c", "server"]`: "needs start",
		`start = ["cat", "x"]`:           "needs start",
		`nodes = 1`:                      "sets user",
		`"sh", "-c"`:                     "which this machine lacks",
	} {
		with := map[string]string{`start = ["cat", "x"]`: `image = "ledger:1"`, `nodes = 1`: `user = "me"`,
			`"sh", "-c"`: `"no-such-program"`}[without]
		s, err := Read(write(t, strings.Replace(text, without, with, 1)))
		require.NoError(t, err)
		require.ErrorContains(t, s.Unpack(), want)
	}
}

// Catches a response that is attributed to a dead node because the client contacted a different one.
func TestTheRespondingNodeIsRecorded(t *testing.T) {
	for node, want := range map[any]string{nil: "n1", "": "n1", "n2": "n2", 3.0: "n1"} {
		done := history.Event{Node: "n1", F: history.Write}
		require.NoError(t, response{Result: history.OK, Node: node}.fill(&done))
		require.Equal(t, want, done.Node)
	}
}

// Catches a response that is classified with the wrong outcome, which causes false alarms and hides real anomalies, and
// a failure of the client program that is blamed on the system.
func TestClientPrograms(t *testing.T) {
	read := workload.Op{F: history.Read, Key: "k", Node: "n1"}
	put := workload.Op{F: history.Write, Key: "k", Node: "n1", Value: history.Int(7)}
	cas := workload.Op{F: history.CAS, Key: "k", Node: "n1", Value: history.Pair{7, 8}}
	elsewhere := put
	elsewhere.Node = "n9"
	for name, c := range map[string]struct {
		op       workload.Op
		response string
		want     history.Type
		value    history.Value
		error    string
		broken   string
	}{
		"read":           {read, `{"result":"ok","value":7,"revision":3}`, history.OK, history.Int(7), "", ""},
		"read of a text": {read, `{"result":"ok","value":"7"}`, history.OK, history.Int(7), "", ""},
		"read of a list": {read, `{"result":"ok","value":["7",8]}`, history.OK,
			history.ListOf(history.Int(7), history.Int(8)), "", ""},
		"read of another text":  {read, `{"result":"ok","value":"07"}`, history.OK, history.Text("07"), "", ""},
		"read of nothing":       {read, `{"result":"ok","value":null}`, history.OK, nil, "", ""},
		"read that is unclear":  {read, `{"result":"info","error":"lost"}`, history.Fail, nil, "lost", ""},
		"write":                 {put, `{"result":"ok"}`, history.OK, history.Int(7), "", ""},
		"write that is unclear": {put, `{"result":"info","error":"lost"}`, history.Info, history.Int(7), "lost", ""},
		"write that is refused": {put, `{"result":"fail"}`, history.Fail, history.Int(7), "", ""},
		"cas that mismatches": {cas, `{"result":"fail","mismatch":true}`, history.Fail, history.Pair{7, 8},
			history.ErrorMismatch, ""},
		"silence":              {put, ``, history.Info, history.Int(7), "in time", ""},
		"to a node that left":  {elsewhere, `{"result":"ok"}`, history.Fail, history.Int(7), "has left", ""},
		"rubbish":              {put, `done`, history.Info, history.Int(7), "not valid JSON", "not valid JSON"},
		"no result":            {put, `{}`, history.Info, history.Int(7), "it must be", "it must be"},
		"a value with a comma": {read, `{"result":"ok","value":1.5}`, history.Info, nil, "an integer", "an integer"},
		"a write's mismatch": {put, `{"result":"ok","mismatch":true}`, history.Info, history.Int(7),
			"mismatch", "only a failed cas"},
		"death": {put, `!`, history.Info, history.Int(7), "exited without a response", "a bug of the client"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(answersVariable, c.response)
			nodes := func() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: "http://10.0.0.1:4100"}} }
			connection, err := newConnection(&launcher{command: []string{os.Args[0]}, dir: t.TempDir()}, 1, nodes)
			require.NoError(t, err)
			defer connection.Close()
			timeout := time.Minute
			if c.response == "" {
				timeout = 50 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			asked := connection.Client()
			e := asked.Do(ctx, c.op)
			require.Equal(t, c.want, e.Type)
			require.Equal(t, c.value, e.Value)
			require.Contains(t, e.Error, c.error)
			broken := asked.(workload.Fallible).Failure()
			if c.broken == "" {
				require.NoError(t, broken)
				return
			}
			require.ErrorContains(t, broken, c.broken)
		})
	}
}

// A proxy cannot reach the nodes of a run. Catches a correct store that is reported as unavailable when http_proxy is
// set.
func TestClientProgramsUseNoProxy(t *testing.T) {
	t.Setenv("http_proxy", "http://127.0.0.1:3128")
	t.Setenv("ALL_PROXY", "http://127.0.0.1:3128")
	p, err := startProgram([]string{"sh", "-c", `read a; echo '{"error":"'$http_proxy$ALL_PROXY'"}'`}, t.TempDir())
	require.NoError(t, err)
	defer p.end()
	a, err := p.roundTrip(t.Context(), request{Op: hello})
	require.NoError(t, err)
	require.Empty(t, a.Error)
}

// Catches a late response to an earlier request that is matched to a later one.
func TestALateResponseIsDiscarded(t *testing.T) {
	p, err := startProgram([]string{"sh",
		"-c", `read a; read b; echo '{"result":"fail"}'; echo '{"result":"ok"}'; read c`}, t.TempDir())
	require.NoError(t, err)
	c := &connection{pool: &pool{idle: make(chan *program, 1)},
		nodes: func() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: "u"}} }, endpoint: new(System).describe}
	c.ended, c.end = context.WithCancel(t.Context())
	defer c.Close()
	c.idle <- p
	late, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	op := workload.Op{F: history.Write, Key: "k", Node: "n1", Value: history.Int(7)}
	require.Equal(t, history.Info, c.Client().Do(late, op).Type)
	// While a response is outstanding, the program is not given to another client.
	require.Equal(t, history.Fail, c.Client().Do(late, op).Type)
	_, err = p.in.Write([]byte("\n"))
	require.NoError(t, err)
	require.Equal(t, history.OK, c.Client().Do(t.Context(), op).Type)
}

// Catches a node's readiness or leadership being reported without regard to the client program's response.
func TestTheClientReportsRoleAndReadiness(t *testing.T) {
	const program = `while read line; do case "$line" in
*hello*) echo '{"result":"ok","knows":["role","ready"]}';;
*role*odd*) echo '{"result":"fail","error":"no table","impossible":true}';;
*role*'"alone":true'*) echo '{"result":"ok","value":"leader","term":1}';;
*ready*'"joins":true'*) echo '{"result":"fail","error":"it joins"}';;
*ready*n3*) echo '{"result":"fail","error":"it copies"}';;
*ready*) echo '{"result":"ok"}';;
*role*n1*) echo '{"result":"ok","value":"leader"}';;
*role*n4*) echo '{"result":"ok","value":"leader","of":"shard 3"}';;
*role*n5*) echo '{"result":"ok","value":"leader","of":["shard 1","shard 2"]}';;
*role*n6*) echo '{"result":"ok","value":"replica","of":"shard 3"}';;
*role*n7*) echo '{"result":"ok","value":"leader","of":3}';;
*role*n8*) echo '{"result":"ok","value":"leader","term":"7"}';;
*role*n9*) echo '{"result":"ok","value":"leader","term":"seven"}';;
*role*hashed*) echo '{"result":"ok","value":"leader","applied":9,"state_hash":12}';;
*role*capital*) echo '{"result":"ok","value":"Leader"}';;
*role*boolean*) echo '{"result":"ok","value":true}';;
*role*n0*) echo '{"result":"ok","value":"leader","term":7,"of":"shard 3"}';;
*) echo '{"result":"ok","value":"replica"}';; esac; done`
	path := write(t, `start = ["sh"]
client = ["sh", "asks.sh"]`)
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "asks.sh"), []byte(program), 0o644))
	s, err := Read(path)
	require.NoError(t, err)
	require.False(t, s.Traits().Leader)
	require.NoError(t, s.Check(systems.Settings{}))
	require.True(t, s.Traits().Leader)
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	var nodes []cluster.Node
	c, err := s.Connect(systems.Settings{}, func() []cluster.Node { return nodes })
	require.NoError(t, err)
	defer c.Close()
	seen := func(id string) (o record.Observation) {
		require.Eventually(t, func() bool { // the first response may be too late
			o = c.Observe(t.Context(), cluster.Node{ID: id, ClientURL: server.URL, Joins: id == "spare"})
			return !strings.Contains(o.Error, "the client program")
		}, time.Minute, time.Millisecond)
		return o
	}
	hurried, cancel := context.WithTimeout(t.Context(), time.Microsecond)
	defer cancel()
	require.NotRegexp(t, "has (ended|exited)", c.Observe(hurried, cluster.Node{ID: "n1", ClientURL: server.URL}).Error)
	require.Equal(t, record.Observation{Node: "n1", Role: "leader", Leader: "n1"}, seen("n1"))
	require.Equal(t, record.Observation{Node: "n2", Role: "follower", Leader: "n1"}, seen("n2"))
	require.Equal(t, "not ready: it copies", seen("n3").Error)
	require.Equal(t, "not ready: it joins", seen("spare").Error)
	require.Equal(t, history.ErrorImpossible+": no table", seen("odd").Error)
	require.Equal(t, record.Observation{Node: "n4", Role: "leader", Leader: "n4", Of: []string{"shard 3"}}, seen("n4"))
	require.Equal(t, []string{"shard 1", "shard 2"}, seen("n5").Of)
	require.Equal(t, "n4", seen("n6").Leader, "of the same part")
	require.Contains(t, seen("n7").Error, "has of = 3: it must be a string")
	require.Equal(t, record.Observation{Node: "n8", Role: "leader", Leader: "n8", Term: 7, Unsaved: true}, seen("n8"))
	require.Contains(t, seen("n9").Error, `has term = "seven": it must be a whole number`)
	require.Contains(t, seen("n0").Error, "has both of and term")
	require.Equal(t, record.Observation{Node: "hashed", Role: "leader", Leader: "hashed", Commit: 9, Applied: 9,
		State: "12"}, seen("hashed"))
	require.Equal(t, "leader", seen("capital").Role)
	require.Equal(t, "leader", seen("boolean").Role)
	nodes = []cluster.Node{{ID: "n2"}}
	require.Equal(t, "leader", seen("n2").Role, "the request says that there is only one node")
}

// Catches a setting that keeps a value it should override or loses one it should inherit, and one that is mistaken for
// the file it is based on.
func TestLikeAnotherFile(t *testing.T) {
	path := write(t, `name = "sound"
start = ["server", "--sync", "--port", "1"]
client = ["sh"]
failover = "5s"
stop = {signal = "INT", codes = [0, 3]}
[environment]
A = "1"
B = "1"`)
	other := filepath.Join(filepath.Dir(path), "fast.toml")
	require.NoError(t, os.WriteFile(other, []byte(`like = "store.toml"
start = ["server"]
stop = {codes = [7]}
[environment]
B = "2"`), 0o644))
	fast, err := Read(other)
	require.NoError(t, err)
	require.Equal(t, "fast", fast.Name())
	require.Equal(t, []string{"server"}, fast.Start)
	require.Equal(t, []string{"sh"}, fast.Client)
	require.Equal(t, 5*time.Second, fast.Traits().Failover)
	require.Equal(t, stop{Signal: "INT", Codes: []int{7}}, fast.description.Stop)
	require.Equal(t, map[string]string{"A": "1", "B": "2"}, fast.Environment)
}

// Catches a known failure by design that hides the violations of a declared guarantee.
func TestDeclaredGuaranteeDropsInheritedStaleValues(t *testing.T) {
	path := write(t, `start = ["server"]
client = ["sh"]
known_failures = [{signature = "stale value", link = "a"}, {signature = "outage", link = "b"}]`)
	other := filepath.Join(filepath.Dir(path), "declared.toml")
	require.NoError(t, os.WriteFile(other, []byte("like = 'store.toml'\nconsistency = 'stale-reads'"), 0o644))
	declared, err := Read(other)
	require.NoError(t, err)
	require.Equal(t, "stale-reads", declared.ConsistencyGuarantee())
	require.Len(t, declared.Known, 1)
	require.Equal(t, "outage", declared.Known[0].Signature)

	_, err = Read(write(t, "start = ['server']\nclient = ['sh']\nconsistency = 'stale'"))
	require.ErrorContains(t, err, `consistency: there is no guarantee "stale"`)
}

// Catches a replay whose start script lacks the server that the file builds, and a program that is built although
// another was given in its place.
func TestOtherProgramsAreBuiltIfOneIsGiven(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s, err := Read(write(t, `start = ["starter", "server"]
client = ["sh"]
[program]
starter = ["sh", "-c", "exit 1", "{program}"]
server = ["cp", "/bin/sh", "{program}"]`))
	require.NoError(t, err)
	given, err := s.Program(t.Context(), "/bin/sh")
	require.NoError(t, err)
	require.Equal(t, "/bin/sh", given)
	require.FileExists(t, s.resolve("server"))
}

// Catches a Python client that cannot find the library, and outcomes that the library misclassifies. A request that may
// have taken effect but counts as failed causes a false alarm.
func TestThePythonLibrary(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("there is no python3")
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	path := write(t, `start = ["sh"]
client = ["python3", "client.py"]`)
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "client.py"), []byte(`import coup
class Store(coup.Connection):
    def ask(self, text):
        self.send(text.encode() + b"\n")
        said = self.line()
        if said == b"refused":
            raise coup.Refused("too early")
        return said
    def role(self): return {"value": "leader", "of": "a"}
    def read(self, key): return int(self.ask("read " + key))
    def write(self, key, value): self.ask(f"write {key} {value}")
    def cas(self, key, old, new): return self.ask(f"cas {key} {old} {new}") == b"done"
coup.serve(Store)
`), 0o644))
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	asked := make(chan string, 10)
	responses := map[string]string{"read k": "7", "write k 1": "done", "write k 2": "refused", "cas k 1 2": "done", "cas k 1 3": "no"}
	go func() {
		for {
			c, err := server.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					asked <- lines.Text()
					if responses[lines.Text()] == "" {
						return // close the connection without a response
					}
					fmt.Fprintln(c, responses[lines.Text()])
				}
			}()
		}
	}()
	s, err := Read(path)
	require.NoError(t, err)
	node := cluster.Node{ID: "n1", ClientURL: "http://" + server.Addr().String()}
	c, err := s.Connect(systems.Settings{Clients: 1}, func() []cluster.Node { return []cluster.Node{node} })
	require.NoError(t, err)
	defer c.Close()
	client := c.Client()
	do := func(f history.F, value history.Value) history.Event {
		return client.Do(t.Context(), workload.Op{F: f, Key: "k", Node: "n1", Value: value})
	}
	read := do(history.Read, nil)
	require.Equal(t, []any{history.OK, history.Value(history.Int(7))}, []any{read.Type, read.Value})
	for _, c := range []struct {
		f     history.F
		value history.Value
		want  history.Type
		error string
	}{
		{history.Write, history.Int(1), history.OK, ""},
		{history.Write, history.Int(2), history.Fail, "too early"},
		{history.Write, history.Int(3), history.Info, "ConnectionError: closed"},
		{history.Write, history.Int(1), history.OK, ""}, // on a new connection
		{history.CAS, history.Pair{1, 2}, history.OK, ""},
		{history.CAS, history.Pair{1, 3}, history.Fail, "cas_mismatch: cas: no"},
	} {
		done := do(c.f, c.value)
		require.Equal(t, []any{c.want, c.error}, []any{done.Type, done.Error}, "%s %v", c.f, c.value)
	}
	require.Len(t, asked, 7, "nothing is asked twice")
	require.NoError(t, server.Close())
	require.Equal(t, history.Info, do(history.Write, history.Int(3)).Type)
	gone := do(history.Write, history.Int(1))
	require.Equal(t, history.Fail, gone.Type)
	require.Contains(t, gone.Error, "unreachable: ")
}

// Catches a node that is no longer observed on a busy machine because coup waits for a response that it has already
// read, and a program that gets a new request before it has responded.
func TestALateResponseIsAwaitedOnce(t *testing.T) {
	by := newPool(&launcher{command: []string{"sh", "-c", `while read a; do sleep 0.05; echo '{"result":"ok"}'; done`},
		dir: t.TempDir()}, 1)
	defer by.close()
	by.workers.Wait()
	for _, c := range []struct {
		time time.Duration
		err  error
	}{{time.Millisecond, errLate}, {time.Millisecond, errLate}, {time.Minute, nil}} {
		ctx, cancel := context.WithTimeout(t.Context(), c.time)
		defer cancel()
		a, err := queryObserver(ctx, by, request{Op: requestReady, Node: "n1"})
		require.ErrorIs(t, err, c.err)
		require.Equal(t, c.err == nil, a.Result == history.OK)
	}
}

// Catches a broken client program that is detected only once the cluster is running.
func TestCheckTriesTheClient(t *testing.T) {
	s, err := Read(write(t, `start = ["sh"]
client = ["sh", "-c", "echo no such module >&2"]`))
	require.NoError(t, err)
	require.ErrorContains(t, s.Check(systems.Settings{}), "no such module")
	require.ErrorContains(t, s.Check(systems.Settings{Sessions: true}), "--sessions")
	require.ErrorContains(t, s.Check(systems.Settings{Clients: 101}), "--concurrency")
}

// Catches a stop setting that is misparsed, and one that no process would understand.
func TestStopSettings(t *testing.T) {
	order, err := stop{Signal: "INT", Codes: []int{0, 143}, Within: "30s"}.order()
	require.NoError(t, err)
	require.Equal(t, cluster.Stop{Signal: "INT", Codes: []int{0, 143}, Within: 30 * time.Second}, order)
	for _, wrong := range []stop{{Signal: "STOP"}, {Codes: []int{256}}, {Within: "soon"}} {
		_, err := wrong.order()
		require.ErrorContains(t, err, "stop")
	}
}

// Catches nodes that die at startup because their script calls a program that this machine lacks.
func TestProgramsThatAScriptNeeds(t *testing.T) {
	for needs, lacks := range map[string]string{`"sh", "/bin/*h"`: "", `"sh", "no-such-server"`: "no-such-server"} {
		s, err := Read(write(t, `start = ["sh"]
client = ["sh"]
needs = [`+needs+`]`))
		require.NoError(t, err)
		if _, err = s.Program(t.Context(), ""); lacks == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "needs "+lacks)
		}
	}
}

// Catches a server without TCP that never counts as ready, and a dead TCP server that does because its client says so.
func TestReadinessWithoutTCP(t *testing.T) {
	s, err := Read(write(t, `start = ["sh"]
client = ["sh", "-c", """while read line; do echo '{"result":"ok","knows":["ready"]}'; done"""]`))
	require.NoError(t, err)
	s.transport.since = time.Now().Add(-tcpHeadStart)
	c, err := s.Connect(systems.Settings{}, func() []cluster.Node { return nil })
	require.NoError(t, err)
	defer c.Close()
	ready := func(url string) func() bool {
		return func() bool { return c.Observe(t.Context(), cluster.Node{ID: "n1", ClientURL: url}).Error == "" }
	}
	const closed = "http://127.0.0.1:0"
	require.Eventually(t, ready(closed), time.Minute, time.Millisecond)
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	require.Eventually(t, ready(server.URL), time.Minute, time.Millisecond)
	require.False(t, ready(closed)())
}
