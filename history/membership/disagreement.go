package membership

import "time"

// MaxDisagreement is how long the voters of a healthy cluster may list different members.
const MaxDisagreement = 10 * time.Second

// A Disagreement is a period in which two voters kept returning different listings, and neither listing changed. It
// counts against the system only where no fault explains it.
type Disagreement struct {
	Nodes  [2]string     `json:"nodes"`
	Listed [2]Config     `json:"listed"` // by each of Nodes
	From   time.Duration `json:"from"`   // when the first responses had arrived
	To     time.Duration `json:"to"`     // when the last requests were sent
}
