package plaintext

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const clean = "cluster of 3\nclient \"grün 🙂\"\n"

// inUTF16 encodes text as little-endian or big-endian UTF-16.
func inUTF16(text string, lowFirst bool) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		if lowFirst {
			data = append(data, byte(unit), byte(unit>>8))
		} else {
			data = append(data, byte(unit>>8), byte(unit))
		}
	}
	return data
}

func TestTheSameTextHoweverItWasSaved(t *testing.T) {
	for name, saved := range map[string][]byte{
		"as it is":                []byte(clean),
		"byte-order mark":         []byte("\ufeff" + clean),
		"CRLF":                    []byte(strings.ReplaceAll(clean, "\n", "\r\n")),
		"CR":                      []byte(strings.ReplaceAll(clean, "\n", "\r")),
		"UTF-16, low byte first":  inUTF16("\ufeff"+clean, true),
		"UTF-16, high byte first": inUTF16("\ufeff"+clean, false),
		"UTF-16 and CRLF":         inUTF16("\ufeff"+strings.ReplaceAll(clean, "\n", "\r\n"), true),
	} {
		t.Run(name, func(t *testing.T) {
			if got, err := Decode(saved); err != nil || string(got) != clean {
				t.Errorf("got %q, %v", got, err)
			}
			// Characters and line endings that are split across reads are reassembled.
			var got bytes.Buffer
			if _, err := got.ReadFrom(NewReader(iotest.OneByteReader(bytes.NewReader(saved)))); err != nil ||
				got.String() != clean {
				t.Errorf("byte by byte: got %q, %v", got.String(), err)
			}
		})
	}
}

func TestUTF16SurrogatesAndTruncation(t *testing.T) {
	for saved, want := range map[string]string{
		"a\x00\x3d\xd8\x42\xdeb\x00": "a🙂b",
		"a\x00\x3d\xd8b\x00":         "a\ufffdb",
		"a\x00\x42\xdeb\x00":         "a\ufffdb",
		"a\x00\x3d\xd8":              "a\ufffd",
		"a\x00b":                     "a\ufffd",
	} {
		var got bytes.Buffer
		_, err := got.ReadFrom(NewReader(iotest.OneByteReader(strings.NewReader("\xff\xfe" + saved))))
		require.NoError(t, err)
		require.Equal(t, want, got.String(), "%q", saved)
	}
	long := strings.Repeat("x→→🙂", 50_000)
	got, err := Decode(inUTF16("\ufeff"+long, false))
	require.NoError(t, err)
	require.True(t, long == string(got), "a text that is longer than the buffers")
}

func TestALongTextIsWhole(t *testing.T) {
	long := strings.Repeat("ä→🙂x\r\n", 50_000)
	got, err := Decode([]byte(long))
	if want := strings.ReplaceAll(long, "\r", ""); err != nil || string(got) != want {
		t.Errorf("%d bytes came back of %d, %v", len(got), len(want), err)
	}
}

func TestAnotherEncodingIsRefusedWithItsLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "latin1.txt")
	if err := os.WriteFile(path, []byte("cluster of 3\r\n# gr\xfcn\r\ntick\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := ReadFile(path)
	var wrong *Error
	if !errors.As(err, &wrong) || wrong.Line != 2 || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error at line 2 of %s", err, path)
	}
}

func TestAnErrorNamesTheEncoding(t *testing.T) {
	for saved, want := range map[string]string{
		string(inUTF16(clean, true)):  "UTF-16 without a byte-order mark",
		string(inUTF16(clean, false)): "UTF-16 without a byte-order mark",
		"\ufeffa\ngr\xfcn\n":          "line 2 has bytes that are not UTF-8",
	} {
		_, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(saved))))
		require.ErrorContains(t, err, want)
	}
}

func TestACharacterThatAKilledWriterCutOffIsNoError(t *testing.T) {
	if got, err := Decode([]byte("{\"key\":\"gr\xc3")); err != nil || string(got) != "{\"key\":\"gr\xc3" {
		t.Errorf("got %q, %v", got, err)
	}
}

// Catches typographic characters that are rejected without being named, and plain characters that are reported as
// typographic.
func TestTypographic(t *testing.T) {
	for line, want := range map[string]string{
		`faults = ["grün", 'x'] → y`: "",
		"client “foo”":               `“ is a typographic quotation mark: use "`,
		"client\u202ffoo":            "found a special space character (U+202F): replace it with a plain space",
		"client\u200bfoo":            "found a special space character (U+200B): replace it with a plain space",
	} {
		if got := Typographic(line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

// Catches errors that lack the line or the key.
func TestErrorsOfTOMLNameTheLineAndTheKey(t *testing.T) {
	for text, want := range map[string]string{
		"port = '80'":                       "line 1: port: cannot decode TOML string into int",
		"\nstart = 'a b'":                   "line 2: start: cannot decode TOML string into []string",
		"start = [\n'a',\n1]":               "line 3: start: cannot decode TOML integer into string",
		"\nname = ['a']":                    "line 2: name: ",
		"\nname = {a = 1}":                  "line 2: name: ",
		"start = [['a']]":                   "line 1: start: ",
		"service = 5":                       "line 1: service: ",
		"[service.a]\nstart = true":         "line 2: service.a.start: ",
		"[[service]]\nstart = []":           "line 1: service: ",
		"[service.a]\nstrat = []":           "line 2: there is no key service.a.strat",
		"[service]\na = {start = 'x'}":      "line 2: service.a",
		"service = {a = {strat = []}}":      "line 1: there is no key service.a.strat",
		"[service]\na = {strat = []}":       "line 2: there is no key service.a.strat",
		"[service.a]\nport = 1":             "move it above [service.a]",
		"name = 2020-01-01":                 "line 1: name: ",
		"Name = 5":                          "line 1: Name: ",
		"name.first = 'a'":                  "line 1: name.first: ",
		"[port]\na = 1":                     "line 1: port: ",
		"port = 1.5":                        "line 1: port: ",
		"nam = 'a'":                         "line 1: there is no key nam",
		"\nname = “a”":                      "line 2: “ is a typographic quotation mark",
		"name = 'a'\nname = 'b'":            "line 2: name: ",
		"port = 99999999999999999999999999": "line 1: port: decimal number is too large",
		"port = ":                           "line 1: ",
	} {
		var file struct {
			Name    string   `toml:"name"`
			Port    int      `toml:"port"`
			Start   []string `toml:"start"`
			Service map[string]struct {
				Start []string `toml:"start"`
			} `toml:"service"`
		}
		err := DecodeTOML([]byte(text), &file)
		assert.ErrorContains(t, err, want, text)
		assert.NotRegexp(t, `\n|struct field|toml:`, err.Error(), text)
	}
}

// Catches an open file, such as standard input, that is read without a limit.
func TestReadOpenIsLimited(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "large"))
	require.NoError(t, err)
	defer file.Close()
	require.NoError(t, file.Truncate(maxFileSize+1))
	_, err = ReadBytes(file.Name())
	require.ErrorContains(t, err, "larger than the limit of 256 MiB")
	_, err = ReadOpen(file, "standard input")
	require.EqualError(t, err, "standard input is larger than the limit of 256 MiB")
}
