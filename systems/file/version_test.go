package file

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a requested version that is not tested because the binary of another version was cached.
func TestEachVersionHasItsProgram(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("there is no sh")
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	path := write(t, `start = ["server"]
client = ["true"]
version = "v1.0.0"
[program]
server = ["sh", "-c", "echo {version} > {program} && chmod +x {program}"]`)
	for _, version := range []string{"v1.0.0", "v2.0.0"} {
		s, err := Read(path)
		require.NoError(t, err)
		if version != s.Version(t.Context()) {
			require.NoError(t, s.Choose(version))
			require.Equal(t, "store@"+version, s.Name())
		}
		program, err := s.Program(t.Context(), "")
		require.NoError(t, err)
		text, err := os.ReadFile(program)
		require.NoError(t, err)
		require.Equal(t, version+"\n", string(text))
	}
}

// Catches a node or service that runs this machine's binary although a release was named, and a version that the
// install command would parse as an option.
func TestNodesOfARelease(t *testing.T) {
	const plain = "start = [\"server\", \"{port}\"]\nclient = [\"true\"]\n"
	s, err := Read(write(t, plain))
	require.NoError(t, err)
	require.EqualError(t, s.Choose("trixie"), "store has no other versions: omit @trixie")

	s, err = Read(write(t, plain+"image = \"x\"\npackages = [\"server\"]\n[service.lock]\nstart = [\"locker\"]"))
	require.NoError(t, err)
	require.ErrorContains(t, s.Choose("--hook=x"), "is not a Debian release")
	require.NoError(t, s.Choose("trixie"))
	require.False(t, s.Traits().Containers)
	s.root = "/root of trixie"
	node, err := s.Process(cluster.Launch{Begins: cluster.Bootstrap})
	require.NoError(t, err)
	require.Equal(t, []string{"-c", enterRelease, s.root, "server", "4100"}, node.Arguments)
	service, err := s.Process(cluster.Launch{ID: "lock", Begins: cluster.Auxiliary})
	require.NoError(t, err)
	require.Equal(t, []string{"-c", enterRelease, s.root, "locker"}, service.Arguments)
}

// Catches nodes on Debian 11 that cannot find a shell, and a program that is replaced by a link which then points to
// itself.
func TestAnOldReleaseHasAllBelowUsr(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"bin/sh", "bin/touch", "usr/bin/which", "lib/arch/libc", "usr/lib/arch/libssl"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(filepath.Base(name)), 0o755))
	}
	for name, to := range map[string]string{"usr/bin/touch": "/bin/touch", "bin/which": "/usr/bin/which",
		"sbin": "usr/bin"} {
		if err := os.Symlink(to, filepath.Join(root, name)); err != nil {
			t.Skip("there are no links here:", err)
		}
	}
	require.NoError(t, mergeUsr(root))
	for _, name := range []string{"bin/sh", "bin/touch", "bin/which", "lib/arch/libc", "lib/arch/libssl"} {
		text, err := os.ReadFile(filepath.Join(root, "usr", name))
		require.NoError(t, err)
		require.Equal(t, filepath.Base(name), string(text))
	}
}

// Catches a Debian version number in place of the upstream one. PostgreSQL's package comes from a source package with
// version 248.
func TestUpstreamVersionOfAPackage(t *testing.T) {
	for debian, makers := range map[string]string{"15+248+deb12u2": "15", "5:7.0.15-1~deb12u10": "7.0.15",
		"2.5.13+dfsg-5": "2.5.13", "1.11.1": "1.11.1", "": ""} {
		require.Equal(t, makers, upstreamVersion(debian))
	}
}

// Catches a run of a release that records the shell as its server, or the version that this machine has installed.
func TestTheProductOfARelease(t *testing.T) {
	if _, err := exec.LookPath("dpkg-query"); err != nil {
		t.Skip("there is no dpkg-query")
	}
	root := t.TempDir()
	for name, text := range map[string]string{"usr/bin/store": "", "usr/lib/store/17/server": "",
		"var/lib/dpkg/status": "Package: dpkg\nStatus: install ok installed\nArchitecture: all\nVersion: 9.9-1\n"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o755))
	}
	for keys, want := range map[string]string{
		`start = ["store"]`: "usr/bin/store",
		"start = [\"sh\", \"-c\", \"true\"]\nneeds = [\"/usr/lib/store/*/server\"]": "usr/lib/store/17/server",
	} {
		s, err := Read(write(t, keys+"\nclient = [\"true\"]\npackages = [\"dpkg\"]"))
		require.NoError(t, err)
		require.NoError(t, s.Choose("trixie"))
		require.Empty(t, s.Version(t.Context()))
		s.root = root
		version, program := s.Product(t.Context())
		require.Equal(t, "9.9", version)
		require.Equal(t, filepath.Join(root, want), program)
	}
}
