package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func readText(t *testing.T, text string) (*System, error) {
	path := filepath.Join(t.TempDir(), "s.toml")
	require.NoError(t, os.WriteFile(path, []byte("client = ['c']\n"+text), 0o644))
	return Read(path)
}

func TestLikelyMistakesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"[environment]\nMODE = 'a'\nisolation = 'serializable'":                     "isolation is below [environment]",
		"isolation = 'serializable'":                                                "isolation has no effect",
		"delivery = 'at-least-once'":                                                "delivery has no effect",
		"workloads = ['counter']\nconsistency = 'eventual'":                         "consistency has no effect",
		"[maintenance.a]\ncommand = ['a']\nworkloads = ['set']":                     "maintenance.a is for workloads",
		"nodes = 1\nmaintenance.a = {request = 'a', min_nodes = 3}":                 "can never run",
		"workloads = ['bank']\nisolation = 'serializable'":                          "",
		"[environment]\nFailover = '5s'":                                            "Failover is below [environment]",
		"broken = ['a']\nBroken = ['b']":                                            "broken appears more than once",
		"[stop]\nsignal = 'INT'\nSignal = 'TERM'":                                   "stop.signal appears more than once",
		"[environment]\nno_proxy = 'a'\nNO_PROXY = 'a'":                             "",
		"[environment]\nfile-system = 'xfs'":                                        "file-system is below [environment]",
		"broken = ['']":                                                             "broken has a blank text",
		"[max_growth]\nfiles = 100\nstart = '5s'\ndata = '1GB'":                     "",
		"[environment]\nPORT = '1'":                                                 "",
		"[files]\nfailover = '10s'":                                                 "failover is below [files]",
		"[files]\nconf = 'dir {dta}'":                                               `{dta} in files."conf" is not a placeholder and is left as it is; did you mean "data"?`,
		"[service.db]\nstart = ['d']\nenvironment.image = 'img'":                    "image is below [service.db.environment]",
		"[membership.environment]\nremoved_log = 'gone'":                            "removed_log is below [membership.environment]",
		"[membership.files]\nisolation = 'serializable'":                            "isolation is below [membership.files]",
		"[membership.files]\na = 'listen {adress}'":                                 `{adress} in membership.files."a" is not a placeholder`,
		"[program]\nneeds = ['cc', '{program}']":                                    "needs is below [program]",
		"[program]\ns = ['cc', '{program}', '{verison}']":                           `did you mean "version"?`,
		"[environment]\nDIR = '{Data}'":                                             `{Data} in environment."DIR" is not a placeholder`,
		"[service.db]\nstart = ['d', '{ port }']":                                   `{ port } in service.db.start is not a placeholder`,
		"[files]\nrun = 'mkdir ${data}'":                                            `${data} in files."run" becomes a dollar sign`,
		"[service.db]\nstart = ['sh', '-c', 'db ${port}']":                          "write $port or ${lbrace}port}",
		"[files]\nrun = 'mkdir ${lbrace}data} $data ${seed}'":                       "",
		"broken = ['${data}']":                                                      "",
		"[service.db]\nstart = ['server']\n[program]\nserver = ['cc', '{program}']": "",
		"environment.A = '{files}/server'\nfiles.server = 'a'":                      "",
		"[files]\nconf = '{data} ${home} {a: 1} {lbrace}x}'":                        "",
	} {
		s, err := readText(t, "start = ['s']\n"+text)
		require.NoError(t, err)
		require.Equal(t, want == "", len(s.Warnings()) == 0, text)
		require.Contains(t, strings.Join(s.Warnings(), "\n"), want)
	}
	for text, want := range map[string]string{
		"start = ['s']\nstop = {signal = 'INT', within = 5}":         "line 3: stop.within: cannot decode TOML integer into string",
		"start = ['s', 4100]":                                        "line 2: start: cannot decode TOML integer into string",
		"start = ['s']\nports = [1, '2']":                            "line 3: ports: cannot decode TOML string into int",
		"start = ['s']\n[environment]\nnodes = 3":                    "line 4: environment.nodes: ",
		"start = ['s', '" + strings.Repeat("{peers}", 20_000) + "']": "{peers} could expand to more than the limit",
		"start = ['s']\n[files]\nserver.conf = 'a'":                  "line 4: files.server.conf: ",
		"start = ['s']\n[environment]\na.b.c = 'a'":                  "line 4: environment.a.b.c: ",
		"start = ['s']\ndelivery = 'twice'":                          `delivery: there is no guarantee "twice"`,
		"start = ['s']\nports = [0]":                                 "ports: 0 is not",
		"start = ['awk', '{print}']":                                 "write {lbrace}print}",
	} {
		_, err := readText(t, text)
		require.ErrorContains(t, err, want)
	}
}

func TestLiteralBraces(t *testing.T) {
	s, err := readText(t, "start = ['s', '{lbrace}print{rbrace}', '{lbrace}id}={id}', '{lbrace}data}={data}', '{{id}}']")
	require.NoError(t, err)
	p, err := s.Process(cluster.Launch{ID: "n1", Data: "/d/{id}", Begins: cluster.Bootstrap})
	require.NoError(t, err)
	require.Equal(t, []string{"{print}", "{id}=n1", "{data}=/d/{id}", "{n1}"}, p.Arguments)
}

// Catches a misspelled operation that silently goes untested.
func TestUnknownDeclarationsAreNamed(t *testing.T) {
	s, err := readText(t, "start = ['s']")
	require.NoError(t, err)
	s.declared = []string{"read", "delete", "large-values", string(requestRole), string(requestReady), string(scans),
		string(listMembers), string(addMember), string(removeMember), string(addLearner), string(promoteMember)}
	require.Empty(t, s.Warnings())
	s.declared = []string{"large_values"}
	require.Equal(t, []string{`The client declares "large_values", which is not an operation and was not tested; ` +
		`did you mean "large-values"?`}, s.Warnings())
}

func TestNamesAsPeopleTypeThem(t *testing.T) {
	s, err := readText(t, `start = ["s"]
workloads = ["SQL", "Queue", "Set"]
isolation = "REPEATABLE READ"
consistency = "Stale Reads = 5 sec, read_your_writes"
delivery = "At Least Once"
ordering = "Unordered"
file_system = "XFS"
ready = "5 min"
stop.signal = "sigint"
sql = {protocol = "Postgres", level = "REPEATABLE_READ"}`)
	require.NoError(t, err)
	require.Empty(t, s.Warnings())
	require.Equal(t, []string{"repeatable-read", "at-least-once", "xfs", "5m0s", "INT"},
		[]string{s.Isolation(), s.Delivery, s.Traits().FileSystem, s.ready.String(), s.stop.Signal})
}

func TestAKnownFailureAppliesOnlyToItsVersions(t *testing.T) {
	unpackaged, err := readText(t, "start = ['s']\npackages = ['not-installed']\n"+
		"[[known_failures]]\nsignature = 'outage'\nversions = ['1.2.0']\nlink = 'l'")
	require.NoError(t, err)
	require.Empty(t, unpackaged.KnownFailures())
	for version, want := range map[string]int{"v1.2.0": 1, "v1.2.1": 0} {
		s, err := readText(t, "start = ['s']\nprogram.s = ['go', 'install', 'example.org/s@{version}']\nversion = '"+version+
			"'\n[[known_failures]]\nsignature = 'outage'\nversions = ['1.2.0']\nlink = 'l'")
		require.NoError(t, err)
		require.Len(t, s.KnownFailures(), want)
	}
}

func TestAFaultsFileCannotChangeAFaultSilently(t *testing.T) {
	for keys, want := range map[string]string{"weight = 2": "^$", "effect.quorum = 'kept'": "can only set weight",
		"weight = 2\nWeight = 3": "more than once"} {
		s, err := readText(t, "start = ['a']\nfault.a = {begin = ['a'], proof = ['b']}")
		require.NoError(t, err)
		_, err = s.DefineFaults([]byte("[fault.a]\n"+keys), "faults.toml")
		require.NoError(t, err)
		require.Regexp(t, want, strings.Join(s.Warnings(), "\n"))
	}
}

func TestANewGuaranteeInheritsNoEntryThatHidesItsViolations(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("new.toml", []byte("like = 'old.toml'\nconsistency = 'stale-reads'"), 0o644))
	for signature, inherited := range map[string]int{"lost write ": 0, "stale ...": 0, "crash: gap": 1} {
		require.NoError(t, os.WriteFile("old.toml", []byte("start = ['a']\nclient = ['b']\n"+
			"known_failures = [{link = 'x', causes = ['kill'], signature = '"+signature+"'}]"), 0o644))
		s, err := Read("new.toml")
		require.NoError(t, err)
		require.Len(t, s.Known, inherited, signature)
	}
}

func TestFormationExpandsWithinALimit(t *testing.T) {
	uses := "'" + strings.Repeat("{formation}", 2000) + "'"
	for _, argument := range []string{strings.Repeat("x", 10_000), "{peers}{peers}{peers}"} {
		for _, place := range []string{"files.a = " + uses, "environment.A = " + uses, "membership.files.a = " + uses} {
			_, err := readText(t, "start = ['s']\nformation.join = ['"+argument+"']\n"+place)
			require.ErrorContains(t, err, "{formation} could expand to more than the limit of 16 MiB")
		}
	}
}
