package testbed

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a default run that passes a store without fsync, although another environment on the machine would fail it.
func TestAutoChoosesTheEnvironmentThatTestsTheMost(t *testing.T) {
	const all = "required power clocks nf_tables nft_numgen nft_limit nft_reject nft_dup_ipv4 nf_tables_netdev sch_netem " +
		"nfnetlink_queue"
	for _, c := range []struct {
		netnsLacks, dockerLacks string
		failpoints, verify      bool
		want, probed            string
	}{
		{"", "power", false, false, "netns (it can test the most here)", "netns"},
		{"nfnetlink_queue", "power", false, false, "netns (it can test the most here; not tested: late messages)", "netns"},
		{"clocks nf_tables_netdev sch_netem", "power", false, false,
			"netns (it can test the most here; not tested: clock faults, corrupt, delay, reorder)", "netns"},
		{"power nf_tables_netdev", "power", false, false,
			"docker (it can test the most here; not tested: power loss, disk faults)", "netns docker"},
		{"power", "power clocks", false, false,
			"netns (it can test the most here; not tested: power loss, disk faults)", "netns docker"},
		{"nf_tables_netdev", "power", true, false, "docker (it can test the most here)", "netns docker"},
		{"required", "power", false, false,
			"docker (netns cannot be used: required: absent; not tested: power loss, disk faults)", "netns docker"},
		{"", "power", false, true, "docker (this command prefers containers; not tested: power loss, disk faults)", "docker"},
		{"", "required", false, true, "netns (docker cannot be used: required: absent)", "docker netns"},
		{"required", "required", true, false,
			"sim (netns cannot be used: required: absent; docker cannot be used: required: absent)", "netns docker"},
	} {
		var probed []string
		lacking := func(name, lacks string) Environment {
			return Environment{Name: name, Capabilities: func(context.Context) (found []cluster.Capability) {
				probed = append(probed, name)
				for name := range strings.FieldsSeq(all) {
					found = append(found, cluster.Capability{Name: name, Optional: name != "required", Detail: "absent",
						OK: !slices.Contains(strings.Fields(lacks), name)})
				}
				return found
			}}
		}
		e, err := bestOf(t.Context(), lacking("netns", c.netnsLacks), lacking("docker", c.dockerLacks), c.failpoints,
			c.verify)
		require.NoError(t, err)
		require.Equal(t, c.want, e.Name+" ("+e.Why+")")
		require.Equal(t, c.probed, strings.Join(probed, " "), c.want)
	}
}
