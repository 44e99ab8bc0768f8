package secret

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// masks matches Mask, and the mask of [Named], whose group is the name of a variable.
var masks = regexp.MustCompile(`\[redacted(?::(\w+))?\]`)

// Redact returns text with a Mask in place of each secret, also of an encoded one, and of each password in a URL or a
// connection string.
func Redact(text string) string {
	return replace(text, current().find(text), func(string) string { return Mask })
}

// Replace is like [Redact] with another mask, which also replaces the masks that text already has.
func Replace(text, mask string) string {
	if text = Redact(text); !strings.Contains(text, "[redacted") {
		return text
	}
	return masks.ReplaceAllLiteralString(text, mask)
}

// Named is like [Redact] for a setting that coup will read again. The mask names the secret's variable, as in
// "[redacted:DB_PASSWORD]", so that [Restore] can undo it. The path of an existing file stays intact.
func Named(text string) string {
	s := current()
	found := s.find(text)
	if len(found) == 0 || isFile(text) {
		return text
	}
	return replace(text, found, func(hidden string) string {
		if name := s.nameOf(hidden); name != "" {
			return "[redacted:" + name + "]"
		}
		return Mask
	})
}

// Restore undoes [Named] as far as the variables are set. The error names one that is not.
func Restore(text string) (restored string, err error) {
	restored = ReplaceNamed(text, func(name, mask string) string {
		for _, v := range current().values {
			if v.name == name {
				return v.text
			}
		}
		if value := os.Getenv(name); value != "" {
			Add(name, value)
			return value
		}
		err = fmt.Errorf("%s was stored without its secret: set the variable %s to it", text, name)
		return mask
	})
	return restored, err
}

// ReplaceNamed replaces each mask that names a variable by the result of with.
func ReplaceNamed(text string, with func(name, mask string) string) string {
	return masks.ReplaceAllStringFunc(text, func(mask string) string {
		if mask == Mask {
			return mask
		}
		return with(masks.FindStringSubmatch(mask)[1], mask)
	})
}

// Occurs reports whether text has the value of a distinctive secret. It ignores what merely looks like a password, as
// source code often does.
func Occurs(text string) bool {
	for _, v := range current().values {
		if v.distinctive && len(v.find(text)) > 0 {
			return true
		}
	}
	return false
}

func replace(text string, found []span, mask func(hidden string) string) string {
	if len(found) == 0 {
		return text
	}
	var out strings.Builder
	end := 0
	for _, at := range found {
		out.WriteString(text[end:at.from])
		out.WriteString(mask(text[at.from:at.to]))
		end = at.to
	}
	return out.String() + text[end:]
}

// JSON applies [Named] to each string in valid JSON. All else stays as it is, so the result is valid too.
func JSON(data []byte) []byte {
	var out []byte
	copied := 0
	for from := 0; from < len(data); from++ {
		if data[from] != '"' {
			continue
		}
		to := from + 1
		for ; data[to] != '"'; to++ {
			if data[to] == '\\' {
				to++
			}
		}
		text := string(data[from+1 : to])
		if bytes.IndexByte(data[from:to], '\\') >= 0 {
			_ = json.Unmarshal(data[from:to+1], &text) // it is valid
		}
		if masked := Named(text); masked != text {
			literal, _ := json.Marshal(masked) // a string cannot fail
			out = append(append(out, data[copied:from]...), literal...)
			copied = to + 1
		}
		from = to
	}
	if out == nil {
		return data
	}
	return append(out, data[copied:]...)
}
