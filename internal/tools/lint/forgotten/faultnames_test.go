package forgotten

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A rule that tests a fault's name misses the faults of users. Only the packages that choose faults may do that.
func TestNothingIsDecidedByTheNameOfAFault(t *testing.T) {
	const faultPackages = `(nemesis|primitive|reconfig|crashfault|maintenance|player|catalogue)`
	byName := regexp.MustCompile(`(\.Fault|\b(f|fault)\.Name)( [!=]= ("\w|` + faultPackages + `\.[A-Z])|, "[\w-]+"\)( [{&|]|$))`)
	require.Regexp(t, byName, `if strings.HasPrefix(fault.Name, "late-") {`)
	require.Regexp(t, byName, `e.Fault != primitive.RollingUpgrade`)
	for _, dir := range []string{"checker", "checker/*", "checker/internal/*", "internal/judge", "internal/judge/*",
		"internal/campaign/*", "internal/results/*", "internal/run/runner",
		"internal/command/launch", "internal/command/terminal", "internal/command/historyfile",
		"cluster/outside", "systems/findings"} {
		for file, text := range source(t, dir) {
			for i, line := range strings.Split(text, "\n") {
				if byName.MatchString(line) {
					t.Errorf("%s:%d: use a property of the fault, such as its Effect, instead of its name", file, i+1)
				}
			}
		}
	}
}
