package failure

import "strings"

// formerFaultNames restores the names that renamed faults have in the signatures and causes of older entries. The
// entries cannot be converted instead, because a user's own fault may have such a name.
var formerFaultNames = strings.NewReplacer(
	"isolated-removal", "island",
	"joint-reconfig", "administrators",
	"superseded-snapshot", "outdate-snapshot",
	"switch-upstream", "rehang",
	"unknown-members", "strangers",
)
