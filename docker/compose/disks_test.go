package compose

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a power loss by default on data that belongs to the user, or that two containers share, and a
// project whose missing fsync would pass only because of how it mounts its data.
func TestWhichVolumesLoseDataByDefault(t *testing.T) {
	const volumes = "\nvolumes: {x: {}, y: {name: fixed}, kept: {name: kept}, ext: {external: true}, " +
		"nfs: {driver_opts: {type: nfs}}}"
	for services, owned := range map[string]bool{
		"{a: {volumes: ['x:/data:rw', '/etc/a:/etc/a:ro']}}":                       true,
		"{a: {volumes: [{type: volume, source: y, target: /d}]}}":                  true,
		"{a: {scale: 3, volumes: [/data]}}":                                        true,
		"{a: {scale: 3, volumes: ['x:/data']}}":                                    false,
		"{a: {volumes: ['x:/data']}, b: {volumes: ['x:/data']}}":                   false,
		"{a: {volumes: ['x:/data']}, b: {volumes_from: [a]}}":                      false,
		"{a: {volumes: ['DIR/n1:/data']}}":                                         true,
		"{a: {volumes: ['DIR/n1:/data', 'DIR:/app']}, b: {volumes: ['DIR:/app']}}": true,
		"{a: {volumes: ['DIR/d/n1:/data']}, b: {volumes: ['DIR/d:/all']}}":         false,
		"{a: {volumes: ['DIR/d:/data']}, b: {volumes: ['DIR/d:/data']}}":           false,
		"{a: {volumes: ['DIR/n1:/var/log/store']}}":                                false,
		"{a: {volumes: ['x:/data', 'ext:/certs:ro']}}":                             true,
		"{a: {volumes: ['x:/data', 'y:/logs']}, b: {volumes: ['y:/logs']}}":        true,
		"{a: {volumes: ['x:/logs', 'y:/data']}, b: {volumes: ['y:/data']}}":        false,
		"{a: {}}":                        false,
		"{a: {volumes: ['kept:/data']}}": false,
		"{a: {volumes: ['ext:/data']}}":  false,
		"{a: {volumes: ['nfs:/data']}}":  false,
	} {
		p := parse(t, "services: "+services+volumes)
		require.Equal(t, owned, p.OwnsVolumes([]string{"a"}, Options{Shared: []string{"kept"}}), services)
	}
}

func TestTheDataDirectoryDecidesWhichVolumeMatters(t *testing.T) {
	for services, owned := range map[string]bool{
		"{a: {}}":                     true,
		"{a: {volumes: ['x:/raft']}}": true,
		"{a: {tmpfs: /raft/log}}":     false,
		"{a: {volumes: ['/other', 'x:/raft/log']}, b: {volumes: ['x:/raft/log']}}": false,
	} {
		p := parse(t, "services: "+services+"\nvolumes: {x: {}}")
		require.Equal(t, owned, p.OwnsVolumes([]string{"a"}, Options{Data: "/raft/log"}), services)
	}
}

// Catches nodes that cannot lose power only because they keep their data side by side.
func TestNodesGetTheirOwnDataDirectories(t *testing.T) {
	nodes := []string{"a", "b"}
	o := Options{Data: "/app/data"}
	for _, c := range []struct {
		mount string
		want  []string
	}{
		{"DIR/data:/app/data", []string{"/app/data"}},
		{"x:/app/data", []string{"/app/data"}},
		{"DIR:/app", []string{"DIR:/app:rw", "/app/data"}},
	} {
		p := parse(t, "services: {a: &a {volumes: ['"+c.mount+"']}, b: *a}\nvolumes: {x: {}}")
		require.True(t, p.OwnsVolumes(nodes, o), c.mount)
		require.Empty(t, p.CommonVolumes("a", nodes, o))
		require.False(t, p.OwnsVolumes(nodes[:1], o), "b is no node, and may need the files")
		private, err := p.Private(&Built{}, o, Target{Nodes: nodes, Separate: nodes})
		require.NoError(t, err)
		c.want[0] = strings.ReplaceAll(c.want[0], "DIR", p.tool.dir)
		for _, node := range nodes {
			require.Equal(t, c.want, stringsOf(private.Services[node]["volumes"]))
		}
		if strings.HasPrefix(c.mount, "DIR") {
			require.Equal(t, p.tool.dir+"/data", p.SeparatedData("a", nodes, o))
		}
	}
}

func TestWhichVolumesArePreparedByOthers(t *testing.T) {
	p := parse(t, `
services:
  inline: {configs: [{source: text, target: /data/a}]}
  secret: {secrets: [key]}
  mounted: {configs: [{source: file, target: /data/a}], volumes: ['y:/data']}
  formatted: {volumes: ['x:/data'], depends_on: {format: {condition: service_completed_successfully}}}
  format: {volumes: ['x:/data']}
configs: {text: {content: a}, file: {file: /a}}
secrets: {key: {environment: KEY}}
volumes: {x: {}, y: {}}`)
	for service, want := range map[string]bool{"inline": true, "secret": true, "mounted": false, "formatted": true} {
		require.Equal(t, want, p.IsPrepared(service), service)
	}
	require.True(t, p.OwnsVolumes([]string{"formatted"}, Options{}))
}

func TestAVolumeOfSeveralContainersLosesNoData(t *testing.T) {
	p := parse(t, "services: {a: {volumes: ['x:/data', 'y:/certs']}, b: {volumes: ['y:/certs']}}\nvolumes: {x: {}, y: {}}")
	require.Equal(t, []string{"/certs"}, p.CommonVolumes("a", []string{"a"}, Options{}))
}
