package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/raftnode/fsm"
)

// Rights are a client's permissions: a role, which applies to all keys, lists and sessions, and additional access to
// names with given prefixes.
type Rights struct {
	Role  Role     `json:"role,omitempty"`
	Read  []string `json:"read,omitempty"`  // prefixes that the client may read
	Write []string `json:"write,omitempty"` // prefixes that the client may read and write
}

// maxPrefixBytes limits the total size of a client's prefixes, because each of its sessions stores them.
const maxPrefixBytes = 1 << 10

// rightsOf parses a role name, or a table of prefixes.
func rightsOf(value any) (r Rights, err error) {
	switch value := value.(type) {
	case string:
		return r, r.Role.UnmarshalText([]byte(value))
	case map[string]any:
		for what, prefixes := range value {
			to, role := &r.Read, Read
			switch what {
			case "read":
			case "write":
				to, role = &r.Write, Write
			default:
				return r, fmt.Errorf("unknown permission %q: use read or write", what)
			}
			if *to, err = prefixesOf(prefixes); err != nil {
				return r, fmt.Errorf("%s: %w", what, err)
			}
			if slices.Contains(*to, "") {
				r.Role, *to = max(r.Role, role), nil // the empty prefix matches all names
			}
		}
		if r.Highest() == None {
			return r, errors.New("no prefix is given")
		}
		if size := len(strings.Join(r.Read, "")) + len(strings.Join(r.Write, "")); size > maxPrefixBytes {
			return r, fmt.Errorf("the prefixes exceed %d bytes", maxPrefixBytes)
		}
		return r, nil
	}
	return r, errors.New(`must be "read", "write", "admin", or prefixes such as {write = "shop/"}`)
}

// prefixesOf parses a single prefix or a list of prefixes.
func prefixesOf(value any) (prefixes []string, err error) {
	many, ok := value.([]any)
	if !ok {
		many = []any{value}
	}
	for _, one := range many {
		prefix, ok := one.(string)
		if !ok {
			return nil, errors.New("a prefix must be a string")
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes, nil
}

// and returns the union of r and other.
func (r Rights) and(other Rights) Rights {
	return Rights{max(r.Role, other.Role), slices.Concat(r.Read, other.Read), slices.Concat(r.Write, other.Write)}
}

// Highest returns the highest role that the client has for any name.
func (r Rights) Highest() Role {
	switch {
	case len(r.Write) > 0:
		return max(r.Role, Write)
	case len(r.Read) > 0:
		return max(r.Role, Read)
	}
	return r.Role
}

// prefixes returns the prefixes for which the client has the given role.
func (r Rights) prefixes(needs Role) []string {
	switch needs {
	case Read:
		return slices.Concat(r.Read, r.Write)
	case Write:
		return r.Write
	}
	return nil
}

// May reports whether the client has the given role for name, and so for all names that start with it.
func (r Rights) May(needs Role, name string) bool {
	return r.Role >= needs || slices.ContainsFunc(r.prefixes(needs),
		func(p string) bool { return strings.HasPrefix(name, p) })
}

// MayAll reports whether the client has the given role for every name in a span.
func (r Rights) MayAll(needs Role, over fsm.Span) bool {
	return r.Role >= needs || slices.ContainsFunc(r.prefixes(needs), func(p string) bool {
		with := fsm.Prefixed(p)
		return with.Contains(over.From) && (with.To == "" || over.To != "" && over.To <= with.To)
	})
}

// Covers reports whether r includes all of other's read and write permissions.
func (r Rights) Covers(other Rights) bool {
	may := func(needs Role) func(string) bool {
		return func(prefix string) bool { return !r.May(needs, prefix) }
	}
	return r.Role >= min(other.Role, Write) && !slices.ContainsFunc(other.Read, may(Read)) &&
		!slices.ContainsFunc(other.Write, may(Write))
}

// String encodes r in the format that ParseRights reads.
func (r Rights) String() string {
	if r.Role < Read {
		r.Role = None // Member grants no access to data
	}
	text, err := json.Marshal(r)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// ParseRights is the inverse of Rights.String.
func ParseRights(text string) (r Rights, err error) {
	return r, json.Unmarshal([]byte(text), &r)
}
