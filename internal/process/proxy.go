package process

import (
	"os"
	"slices"
	"strings"
)

// WithoutProxies returns a copy of an environment with all proxies disabled, because no proxy can reach the nodes of a
// run. Setting no_proxy to "*" also stops libraries from using the desktop's proxy settings.
func WithoutProxies(environment []string) []string {
	return append(slices.DeleteFunc(slices.Clone(environment), namesProxy), "no_proxy=*", "NO_PROXY=*")
}

// ForgetProxies disables proxies for this process and its children. Call it before the first HTTP request.
func ForgetProxies() {
	for _, variable := range os.Environ() {
		if namesProxy(variable) {
			name, _, _ := strings.Cut(variable, "=")
			os.Unsetenv(name)
		}
	}
	os.Setenv("no_proxy", "*")
	os.Setenv("NO_PROXY", "*")
}

// namesProxy reports whether a variable is a proxy setting such as http_proxy, in any case.
func namesProxy(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return strings.HasSuffix(strings.ToLower(name), "_proxy")
}
