package endpoints

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
)

// PasswordVariable names the environment variable with the password of the endpoints whose URLs have none.
const PasswordVariable = "COUP_PASSWORD"

// hiddenVariable holds the passwords that were on the command line, as a JSON object whose keys are the URLs without
// them. The coup processes that a command starts inherit it.
const hiddenVariable = "COUP_ENDPOINT_PASSWORDS"

func hiddenPasswords() map[string]string {
	var hidden map[string]string
	if json.Unmarshal([]byte(os.Getenv(hiddenVariable)), &hidden) != nil || hidden == nil {
		return map[string]string{}
	}
	return hidden
}

// passwordFor returns the password that the environment has for an endpoint.
func passwordFor(p endpoint) string {
	password := cmp.Or(hiddenPasswords()[p.URL], os.Getenv(PasswordVariable))
	if known := protocols[p.Scheme]; known != nil {
		return cmp.Or(password, p.settings["password"], os.Getenv(known.passwordVariable))
	}
	return password
}

// HidePasswords moves the passwords in the URLs on this process's command line to its environment. Where it can, it
// then executes the program again, because other users can read the original command line. Call it first in main.
func HidePasswords() {
	arguments, hidden := withoutPasswords(os.Args)
	if len(hidden) == 0 {
		return
	}
	all := hiddenPasswords()
	maps.Copy(all, hidden)
	text, _ := json.Marshal(all)                // strings can always be encoded
	_ = os.Setenv(hiddenVariable, string(text)) // JSON has no zero bytes
	os.Args = arguments
	executeAgain()
}

// withoutPasswords returns a command line without the passwords of its endpoints, and those by URL. It leaves an
// invalid URL as it is, which the command then rejects.
func withoutPasswords(arguments []string) (public []string, hidden map[string]string) {
	public, hidden = slices.Clone(arguments), map[string]string{}
	names := func(word string) bool {
		return strings.EqualFold(word, "--endpoints") || strings.EqualFold(word, "--readers")
	}
	for i, word := range arguments {
		prefix, list := "", word
		if flag, value, joined := strings.Cut(word, "="); joined && names(flag) {
			prefix, list = flag+"=", value
		} else if i == 0 || !names(arguments[i-1]) {
			continue
		}
		urls := splitLists([]string{list})
		for j, text := range urls {
			if p, err := parseURL(text); err == nil && p.Password != "" {
				urls[j], hidden[p.URL] = p.URL, p.Password
			}
		}
		public[i] = prefix + strings.Join(urls, ",")
	}
	return public, hidden
}
