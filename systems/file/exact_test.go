package file

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// localArchive makes apt and dpkg see only a product "store", whose metapackage and library are like PostgreSQL's. The
// archive has versions 3.1 and 3.2, and 3.0 is installed. It returns the archive's directory.
func localArchive(t *testing.T) string {
	for _, program := range []string{"apt-get", "dpkg-deb"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("there is no", program)
		}
	}
	dir := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("APT_CONFIG", filepath.Join(dir, "apt.conf"))
	t.Setenv("DPKG_ADMINDIR", dir)
	build := exec.CommandContext(t.Context(), "sh", "-ec", `
mkdir -p archive etc/apt/apt.conf.d var/lib/apt/lists/partial var/cache/apt/archives/partial
echo "Dir \"$PWD\"; Dir::State::status \"$PWD/status\"; APT::Sandbox::User \"$(id -un)\";" >apt.conf
echo "deb [trusted=yes] copy:$PWD/archive ./" >etc/apt/sources.list
control() {
  printf 'Package: %s\nVersion: %s\nSource: %s\nArchitecture: all\nMaintainer: none\nDescription: none\n' "$@"
}
installed() { control "$1" "$2" "$3" && printf 'Status: install ok installed\n%b\n' "$4"; }
{
  installed store 3+77 store-common 'Depends: store-3 (>= 3)\n'
  installed store-3 1:3.0-1 store-3
  installed libstore 1:3.0-1 store-3
} >status
for version in 3.1-1 3.2-1 3.2-2; do
  for name in store-3 libstore; do
    mkdir -p -m 755 "$name/DEBIAN" "$name/usr/lib/coup-store"
    control $name 1:$version store-3 >$name/DEBIAN/control
    echo $version >$name/usr/lib/coup-store/$name
    deb=archive/$name-$version.deb
    dpkg-deb -Znone --build $name $deb
    { cat $name/DEBIAN/control; printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' \
      ${deb#*/} "$(wc -c <$deb)" "$(sha256sum $deb)"; } >>archive/Packages
  done
done
apt-get update`)
	build.Dir = dir
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return filepath.Join(dir, "archive")
}

// chooseExact returns a system whose nodes print the versions of the product's parts, and the error of preparing it.
func chooseExact(t *testing.T, version string) (*System, error) {
	s, err := Read(write(t, `start = ["cat", "/usr/lib/coup-store/store-3", "/usr/lib/coup-store/libstore"]
client = ["true"]
packages = ["store"]`))
	require.NoError(t, err)
	require.NoError(t, s.Choose(version))
	_, err = s.Program(t.Context(), "")
	return s, err
}

// Catches a run that tests another version than the one that it names, in any part of the product.
func TestAnExactVersion(t *testing.T) {
	archive := localArchive(t)
	for version, want := range map[string]string{"3.1": "3.1-1", "3.2": "3.2-2", "3.2-1": "3.2-1"} {
		s, err := chooseExact(t, version)
		require.NoError(t, err)
		require.Equal(t, want[:3], s.Version(t.Context()))
		for _, part := range []string{"store-3", "libstore"} {
			text, err := os.ReadFile(filepath.Join(s.root, "usr/lib/coup-store", part))
			require.NoError(t, err)
			require.Equal(t, want+"\n", string(text))
		}
	}
	for _, version := range []string{"2.9", "3"} { // 3 is only the version of the metapackage
		_, err := chooseExact(t, version)
		require.ErrorContains(t, err, fmt.Sprintf("does not have version %s of store-3, or no longer has it. "+
			"It has 3.2 (3.2-2), 3.2 (3.2-1), 3.1 (3.1-1).", version))
	}
	s, err := chooseExact(t, "3.0")
	require.NoError(t, err)
	require.Equal(t, "/", s.root, "the installed version needs no archive")

	require.NoError(t, os.RemoveAll(archive))
	_, err = chooseExact(t, "3.1")
	require.NoError(t, err, "it is in the cache")
	_, err = chooseExact(t, "3.1-1")
	require.ErrorContains(t, err, "the archive may no longer have this version")
}

// Catches a node that does not see the files of the chosen version, or no longer sees those of the machine.
func TestAnExactVersionInNamespaces(t *testing.T) {
	unshare := []string{"--map-root-user", "--mount"}
	probe := append(unshare[:2:2], "mount", "-t", "overlay", "-o", "lowerdir="+t.TempDir()+":/usr", "overlay", "/usr")
	if err := exec.CommandContext(t.Context(), "unshare", probe...).Run(); err != nil {
		t.Skip("cannot mount an overlay in a namespace:", err)
	}
	localArchive(t)
	s, err := chooseExact(t, "3.1")
	require.NoError(t, err)
	node, err := s.Process(cluster.Launch{Begins: cluster.Bootstrap})
	require.NoError(t, err)
	output, err := exec.CommandContext(t.Context(), "unshare", append(append(unshare, shell), node.Arguments...)...).
		CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Equal(t, []string{"3.1-1", "3.1-1"}, strings.Fields(string(output)))
}
