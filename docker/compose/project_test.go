package compose

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches settings that coup reads differently from the installed Compose.
func TestComposeResolvesTheProjectInDocker(t *testing.T) {
	if _, err := findTool(t.Context(), ""); err != nil {
		t.Skip(err)
	}
	dir := filepath.Join(t.TempDir(), "store")
	put(t, dir, map[string]string{
		".env":     "COMPOSE_PROJECT_NAME=shop\nCOMPOSE_PROFILES=first\nCOMPOSE_PROFILES=last\n",
		"shop.env": "LEVEL=info\n",
		"compose.yaml": `
services:
  a: {image: a, env_file: "${COMPOSE_PROJECT_NAME}.env", command: ["$$HOME"]}
  first: {image: a, profiles: [first]}
  last: {image: a, profiles: [last]}`,
		"compose.override.yaml":       "services: {admin: {image: a}, a: {scale: 2}}",
		"other/cluster.yaml":          `services: {b: {image: "${COMPOSE_PROJECT_NAME}"}}`,
		"other/compose.override.yaml": "services: {admin: {image: a}}",
	})
	p, err := Open(t.Context(), filepath.Join(dir, "compose.yaml"))
	require.NoError(t, err)
	require.Equal(t, "shop", p.Name)
	require.Equal(t, "info", text(p.Services["a"], "environment", "LEVEL"))
	require.Equal(t, []string{"$$HOME"}, stringsOf(p.Services["a"]["command"]), "Compose reads the result again")
	require.Equal(t, 2, p.Replicas("a"))
	require.Equal(t, []string{"admin"}, p.Added)
	nodes, err := p.NodeServices(nil)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "last"}, nodes)

	p, err = Open(t.Context(), filepath.Join(dir, "other", "cluster.yaml"))
	require.NoError(t, err)
	require.Equal(t, []string{"b"}, p.names())
	require.Equal(t, "other", p.Services["b"]["image"])
}

func TestTheIdentityFollowsTheCode(t *testing.T) {
	identify := func(name, image string, files map[string]string) string {
		p := parse(t, `services: {a: {command: [`+name+`-a-1, DIR/x], volumes: ["DIR/conf:/c:ro", "DIR/d:/d:rw"]}}`)
		p.Name = name
		put(t, p.tool.dir, map[string]string{"conf/a": "1", "d/run.sh": "1"})
		put(t, p.tool.dir, files)
		require.NoError(t, os.Chmod(filepath.Join(p.tool.dir, "d/run.sh"), 0o755))
		digest, err := p.identify(t.Context(), Options{}, map[string]string{"a": image})
		require.NoError(t, err)
		return digest
	}
	usual := identify("shop", "1", nil)
	require.Equal(t, usual, identify("clone", "1", map[string]string{"d/wal": "the user's data"}))
	require.NotEqual(t, usual, identify("shop", "2", nil))
	require.NotEqual(t, usual, identify("shop", "1", map[string]string{"conf/a": "2"}))
	require.NotEqual(t, usual, identify("shop", "1", map[string]string{"d/run.sh": "2"}))
}
