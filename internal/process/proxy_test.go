package process

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a spelling of a proxy variable that some library honors and this package misses, and GOPROXY being mistaken
// for one.
func TestWithoutProxies(t *testing.T) {
	environment := []string{
		"PATH=/bin", "http_proxy=http://p:1", "HTTPS_PROXY=http://p:1", "All_Proxy=socks5://p:1",
		"no_proxy=example.org", "npm_config_proxy=x", "GOPROXY=off", "NOTE=http_proxy=1",
	}
	want := []string{"PATH=/bin", "GOPROXY=off", "NOTE=http_proxy=1", "no_proxy=*", "NO_PROXY=*"}
	require.Equal(t, want, WithoutProxies(environment))
}
