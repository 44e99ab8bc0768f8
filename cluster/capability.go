package cluster

import (
	"errors"
	"strings"
)

// A Capability is a feature that an environment needs from the machine, together with the result of testing for it.
type Capability struct {
	Name     string `json:"name"`
	OK       bool   `json:"ok"`
	Optional bool   `json:"optional,omitempty"` // true if only some faults need it
	Detail   string `json:"detail"`             // what the test found, or its error
	Remedy   string `json:"remedy,omitempty"`   // how the user can fix it; empty if OK
}

// NewCapability returns the result of testing for a capability. If err is nil, the capability is available and detail
// describes it. Otherwise it is missing, and the result holds the error and the remedy.
func NewCapability(name string, optional bool, detail, remedy string, err error) Capability {
	if err != nil {
		return Capability{Name: name, Optional: optional, Detail: err.Error(), Remedy: remedy}
	}
	return Capability{Name: name, OK: true, Optional: optional, Detail: detail}
}

// RequireCapabilities returns an error that describes the first required capability that is missing, or nil if there is
// none.
func RequireCapabilities(all []Capability) error {
	for _, c := range all {
		if !c.OK && !c.Optional {
			text := c.Name + ": " + strings.Join(strings.Fields(c.Detail), " ")
			if c.Remedy != "" {
				text += " (" + c.Remedy + ")"
			}
			return errors.New(text)
		}
	}
	return nil
}
