package endpoints

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// settings are the settings of a connection, under libpq's names for every protocol.
type settings map[string]string

// A vocabulary lists the parameters that the clients of one protocol know. Names are compared by their spelling.
type vocabulary struct {
	kept    []string          // become settings
	aliases map[string]string // other names of settings
	// switches stand for an sslmode. The result is by lowercase value, and empty if that value demands nothing.
	switches map[string]map[string]string
	ignored  []string // affect neither the server that is reached nor the security
	// inherit returns the settings that the product's own client would add to a URL. It may be nil.
	inherit func(given settings) (settings, error)
}

// commonParameters apply to every scheme.
var commonParameters = []string{"user", "password", "sslmode", "sslrootcert", "sslcert", "sslkey"}

// spelling returns a name without what its variants differ in, such as ssl-mode, ssl_mode and sslMode.
func spelling(name string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name))
}

// onOff returns the values of a Boolean switch.
func onOff(on, off string) map[string]string {
	return map[string]string{"": on, "1": on, "true": on, "on": on, "0": off, "false": off, "off": off}
}

var errUnknownParameter = errors.New("unknown parameter")

// set applies a parameter. Of several that imply an sslmode, the strictest counts.
func (v vocabulary) set(s settings, name, value string) error {
	key := spelling(name)
	same := func(known string) bool { return spelling(known) == key }
	kept := slices.Concat(commonParameters, v.kept)
	mode, switched := v.switches[key][strings.ToLower(value)]
	switch i := slices.IndexFunc(kept, same); {
	case switched:
		s["sslmode"] = stricter(s["sslmode"], mode)
	case key == "sslmode" && (value == "" || slices.Contains(sslModes, value)):
		s["sslmode"] = stricter(s["sslmode"], value)
	case key == "sslmode":
		return errors.New("sslmode must be disable, prefer, require, verify-ca or verify-full")
	case v.switches[key] != nil:
		return fmt.Errorf("coup does not know this value of %s: use sslmode instead", name)
	case i >= 0:
		s[kept[i]] = value
	case v.aliases[key] != "":
		s[v.aliases[key]] = value
	case !slices.ContainsFunc(v.ignored, same):
		return errUnknownParameter
	}
	return nil
}

// parameterStart matches the start of a parameter, as opposed to most parts of a password.
var parameterStart = regexp.MustCompile(`^[A-Za-z][\w.-]{0,40}=`)

// parseQuery adds the parameters of a URL to s, and returns those that the URL keeps. It refuses unknown ones, which
// might lead to another server or demand more security.
func (v vocabulary) parseQuery(s settings, query string, unescape func(string) (string, error)) (url.Values, error) {
	public, seen := url.Values{}, map[string]bool{}
	for i, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(pair, "=")
		value, err := unescape(value)
		if err != nil {
			return nil, errors.New("its parameters are malformed: percent-encode special characters")
		}
		key := spelling(name)
		switch err := v.set(s, name, value); {
		case errors.Is(err, errUnknownParameter):
			if seen["password"] || strings.Contains(query, "@") || !parameterStart.MatchString(pair) {
				name = fmt.Sprint("number ", i+1) // it may be a part of the password
			}
			return nil, fmt.Errorf("coup does not support the parameter %s: its parameters must be among those in "+
				"docs/reference/endpoints.md", name)
		case err != nil:
			return nil, err
		case seen[key]:
			return nil, fmt.Errorf("it has the parameter %s twice", name)
		}
		if seen[key] = true; !slices.Contains([]string{"user", "password", "host", "port", "dbname"}, key) {
			public.Set(name, value)
		}
	}
	return public, nil
}
