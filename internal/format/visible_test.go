package format

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a value that moves the cursor, changes colors or reverses the text direction.
func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		"k1 = Grüße\tzwei\nLines": "k1 = Grüße\tzwei\nLines",
		"\x1b[2J\rgone":           `\x1b[2J\x0dgone`,
		"safe\u202egnp.exe":       `safe\u202egnp.exe`,
		"half a rune \xc3, and �": `half a rune \xc3, and �`,
		"\u009b31m":               `\x9b31m`,
	} {
		require.Equal(t, want, Visible(text))
	}
}

// Catches JSON that reverses the text direction in a terminal, and an escape that changes the value.
func TestEscapeJSON(t *testing.T) {
	text := "a\u202eb\u009b2J\x7f� Grüße"
	plain, err := json.MarshalIndent(map[string]string{"key": text}, "", "\t")
	require.NoError(t, err)
	escaped := EscapeJSON(plain)
	require.Equal(t, "{\n\t\"key\": \"a\\u202eb\\u009b2J\\u007f\\ufffd Grüße\"\n}", string(escaped))
	var read map[string]string
	require.NoError(t, json.Unmarshal(escaped, &read))
	require.Equal(t, text, read["key"])
}
