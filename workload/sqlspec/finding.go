package sqlspec

import (
	"cmp"
	"encoding/json"
	"strings"
)

// A Finding is a response that no correct database can give.
type Finding struct {
	Code Code `json:"code"` // empty if only the text of the error is known
	// Subject is the table, index, constraint or server error that is part of the signature, if the code has one.
	Subject string `json:"subject,omitempty"`
	Kind    string `json:"kind,omitempty"` // of the statement that caused it, which a search then avoids
	// Damage means that the server itself reports damaged or missing data. That is the right response if a fault has
	// damaged its files.
	Damage bool   `json:"damage,omitempty"`
	Detail string `json:"detail,omitempty"` // for people
}

// Signature returns the text that identifies the finding.
func (f Finding) Signature() string {
	return strings.Replace(cmp.Or(signatures[f.Code], string(f.Code)), "%s", f.Subject, 1)
}

// String returns the signature, followed by the detail.
func (f Finding) String() string {
	if f.Code == "" || f.Detail == "" {
		return f.Signature() + f.Detail
	}
	return f.Signature() + ". " + f.Detail
}

// Findings are the findings of one operation.
type Findings []Finding

// Error describes all findings.
func (all Findings) Error() string {
	texts := make([]string, len(all))
	for i, f := range all {
		if f.Damage {
			texts[i] = "[damage] "
		}
		if f.Kind != "" {
			texts[i] += "[" + f.Kind + "] "
		}
		texts[i] += f.String()
	}
	return strings.Join(texts, "\nAlso: ")
}

// Encode returns the value of history.Event.Findings. redact removes the secrets from a text.
func (all Findings) Encode(redact func(string) string) string {
	var redacted Findings
	for _, f := range all {
		f.Subject, f.Detail = redact(f.Subject), redact(f.Detail)
		redacted = append(redacted, f)
	}
	data, _ := json.Marshal(redacted) // strings and Booleans cannot fail
	return string(data)
}

// DecodeFindings is the inverse of [Findings.Encode]. It returns nil if encoded holds no findings.
func DecodeFindings(encoded string) (all Findings) {
	if json.Unmarshal([]byte(encoded), &all) != nil {
		return nil
	}
	return all
}
