package checker

import "coup/checker/register"

// A Live checks registers while their history is being recorded. See [register.Live] for its methods.
type Live = register.Live

// NewLive returns a Live that has seen no operation.
func NewLive() *Live { return register.NewLive() }
