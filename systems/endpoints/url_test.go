package endpoints

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/secret"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// Catches a password that stays in the URLs that are recorded, or that is cut at a comma.
func TestParse(t *testing.T) {
	t.Setenv(PasswordVariable, "from-the-environment")
	e := Environment{Writers: []string{"postgresql://app:s3,c%40ret@db.test/shop, postgres://[::1]:6000?user=u&password=p"},
		Readers: []string{"postgresql://app@ro.test/shop?sslrootcert=/etc/ca.pem"}}
	require.NoError(t, e.Parse())
	require.Equal(t, []string{"postgresql://app@db.test/shop", "postgres://u@[::1]:6000"}, e.Writers)
	require.Equal(t, []string{"postgresql://app@ro.test/shop?sslrootcert=/etc/ca.pem"}, e.Readers)
	var got [][]any
	for _, p := range e.parsed {
		got = append(got, []any{p.Host, p.Port, p.Password, p.SSLMode, p.Reader})
	}
	require.Equal(t, [][]any{{"db.test", 5432, "s3,c@ret", sslPrefer, false}, {"::1", 6000, "p", sslPrefer, false},
		{"ro.test", 5432, "from-the-environment", sslVerifyFull, true}}, got)
}

// Catches a URL that leads somewhere else than it seems to, and an error that quotes a password.
func TestInvalidURLs(t *testing.T) {
	t.Setenv(PasswordVariable, "")
	t.Setenv(redisProtocol.passwordVariable, "")
	for url, want := range map[string]string{
		"":                                       "must have the form",
		"db.test:5432":                           "must have the form",
		"postgresql:///hunter2":                  "must have the form",
		"postgresql://app:12/hunter2@db.test":    "percent-encoded",
		"postgresql://app:12#hunter2@db.test":    "percent-encoded",
		"postgresql://app:12?hunter2@db.test":    "parameters must be among",
		"postgresql://app:hunter2%@db.test":      "percent-encoded",
		"postgresql://app:hunter2@a.test,b.test": "complete URL",
		"postgresql://a.test?host=hunter2":       "parameter host contradicts",
		"postgresql://a.test?sslmode=hunter2":    "sslmode must be",
		"postgresql://a.test:70000":              "needs a port",
		"store://app:hunter2@a.test":             "needs a port",
		"rediss://a.test?sslmode=disable":        "contradicts",
		"redis://a.test?sslmode=prefer":          "cannot negotiate",
		"mysql://a.test?sslkey=k":                "together",
		"mysql://a.test,redis://b.test":          "different protocols",
		"redis://hunter2@a.test":                 "put a colon",
		"mysql://a.test,mysql://a.test":          "twice",
	} {
		err := (&Environment{Writers: []string{url}}).Parse()
		require.ErrorContains(t, err, want, url)
		require.Equal(t, err.Error(), secret.Scrub(err.Error()), "the command would mask a part of the message")
		require.NotContains(t, err.Error(), "hunter2")
	}
	require.ErrorContains(t, (&Environment{Readers: []string{"redis://a.test"}}).Parse(), "--endpoints must give")
}

func TestPasswordsLeaveTheCommandLine(t *testing.T) {
	public, hidden := withoutPasswords([]string{"coup", "run", "--endpoints", "redis://:a@a.test,redis://u:b@b.test",
		"--readers=redis://c.test?password=c", "--name", "redis://:d@d.test"})
	require.Equal(t, []string{"coup", "run", "--endpoints", "redis://a.test,redis://u@b.test", "--readers=redis://c.test",
		"--name", "redis://:d@d.test"}, public)
	require.Equal(t, map[string]string{"redis://a.test": "a", "redis://u@b.test": "b", "redis://c.test": "c"}, hidden)
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o755))
	return path
}

// Catches a command that was written for the inside of a disposable node, and runs on the user's machine instead.
func TestOnlyTheUsersOwnCommandsAreFaults(t *testing.T) {
	const commands = "[fault.wipe]\nbegin = [\"true\"]\nproof = [\"true\"]\n[maintenance]\nclear = {command = [\"true\"]}\n"
	e := Environment{Writers: []string{"redis://a.test"}}
	s, err := e.System(writeFile(t, "s.toml", "start = [\"server\"]\n"+commands))
	require.NoError(t, err)
	require.Empty(t, systems.Faults(s))
	require.Equal(t, "none", s.DefaultFaults())

	s, err = e.System(writeFile(t, "s.toml", commands))
	require.NoError(t, err)
	require.Equal(t, "wipe", s.DefaultFaults(), "maintenance must be named")
	c := DryRun(t.Context(), 5, s)
	c.(*Cluster).system = nil // enough nodes for any fault
	for _, f := range catalogue.Every() {
		require.Error(t, f.Check(c), "%s is possible without access to the nodes", f.Name)
	}
}

func TestFaultsFile(t *testing.T) {
	t.Setenv(PasswordVariable, "hunter2")
	system := func(text string) (*System, error) {
		return (&Environment{Writers: []string{"redis://a.test:7000"}, FaultsFile: writeFile(t, "f.toml", text)}).System("")
	}
	s, err := system(`[fault.failover]
begin = ["sh", "-c", "echo {address}:{port} $COUP_PORT $COUP_PASSWORD; echo hunter2 >&2; exit 3"]
proof = ["true"]
timeout = "5m"
weight = 2`)
	require.NoError(t, err)
	require.Equal(t, "failover:2", s.DefaultFaults())
	require.NotContains(t, string(s.FaultsText()), "hunter2")
	require.Contains(t, s.Warnings()[0], "secret among its arguments")

	c := DryRun(t.Context(), 1, s).(*Cluster)
	run := func(script string) (string, error) {
		return c.Command(t.Context(), "n1", func(cluster.Launch) []string { return []string{"sh", "-c", script} })
	}
	output, err := run("echo $COUP_HOST $COUP_PORT $COUP_PASSWORD")
	require.NoError(t, err)
	require.Equal(t, "a.test 7000 [redacted]\n", output)
	_, err = run("echo hunter2 >&2; exit 3")
	require.EqualError(t, err, "sh -c echo [redacted] >&2; exit 3: exit status 3: [redacted]")

	for text, want := range map[string]string{
		"[fault.failover]\nbegin = [\"true\"]":                        "proof is missing",
		"[fault.failover]\nbegin = [\"{data}\"]\nproof = [\"true\"]":  "unknown placeholder",
		"[fault.failover]\nbegin = [\"true\"]\nprove = [\"hunter2\"]": "prove",
		"": "selects no faults",
	} {
		_, err := system(text)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

// Catches a setting of the product's client that coup ignores, and so reaches another server or uses weaker TLS.
func TestSettingsOfTheEnvironment(t *testing.T) {
	home := filepath.Dir(writeFile(t, ".my.cnf", "[mysqld]\nport=1\n[client]\nport = 7 # no\nssl_mode='REQUIRED'\n"))
	service := writeFile(t, "services", "[shop]\nhost=s.test\nport=8\nsslmode=require\n")
	for _, c := range []struct{ url, variable, value, want string }{
		{"postgresql://a.test/d", "PGPORT", "9", "postgresql://a.test:9/d prefer"},
		{"postgresql://a.test:5/d", "PGPORT", "9", "postgresql://a.test:5/d prefer"},
		{"postgresql://?dbname=d", "PGHOST", "::1", "postgresql://[::1]/d prefer"},
		{"postgresql://a.test", "PGSSLMODE", "verify-full", "postgresql://a.test verify-full"},
		{"postgresql://a.test", "PGREQUIRESSL", "1", "postgresql://a.test require"},
		{"postgresql://a.test?sslmode=require", "PGSSLROOTCERT", service, " verify-ca"},
		{"postgresql://?service=shop", "PGSERVICEFILE", service, "postgresql://s.test:8?service=shop require"},
		{"postgresql://a.test", "PGGSSENCMODE", "require", "PGGSSENCMODE"},
		{"postgresql://a.test?sslmode=verify-ca", "PGSSLCRL", service, "PGSSLCRL"},
		{"postgresql://a.test?replication=1", "PGPORT", "", "the parameter replication"},
		{"postgresql://a.test?password=x&y=z", "PGPORT", "", "the parameter number 2"},
		{"mysql://a.test", "MYSQL_TCP_PORT", "9", "mysql://a.test:7 require"},
		{"mysql://a.test?sslaccept=strict&useSSL=true", "MYSQL_TCP_PORT", "", " verify-full"},
		{"mysql://localhost", "MYSQL_UNIX_PORT", "socket", "MYSQL_UNIX_PORT"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			t.Setenv("HOME", home)
			t.Setenv(c.variable, c.value)
			p, err := parseURL(c.url)
			if err != nil {
				require.ErrorContains(t, err, c.want)
				return
			}
			require.Contains(t, p.URL+" "+p.SSLMode, c.want)
			again, err := parseURL(p.URL)
			require.NoError(t, err)
			require.Equal(t, p.Endpoint, again.Endpoint, "coup passes the URL on to itself")
		})
	}
}

// Catches long output that fails a command, or that hides a change at its end.
func TestLongOutput(t *testing.T) {
	s, err := (&Environment{Writers: []string{"redis://a.test"}}).System("")
	require.NoError(t, err)
	run := func(last string) string {
		printed, err := DryRun(t.Context(), 1, s).(*Cluster).Command(t.Context(), "n1", func(cluster.Launch) []string {
			return []string{"sh", "-c", "head -c 17000000 /dev/zero; echo " + last}
		})
		require.NoError(t, err)
		return printed
	}
	require.NotEqual(t, run("a"), run("b"))
}
