package report

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// recordKeys lists the usual names of a log record's time, level and message, in lower case.
var recordKeys = [...][]string{
	{"time", "ts", "timestamp", "@timestamp", "t"},
	{"level", "lvl", "severity", "@level", "levelname", "s"},
	{"msg", "message", "@message"},
}

// ReadableLog returns a JSON log record as its time, level, message and other fields, on one line. It returns any
// other text unchanged. The result may contain control characters.
func ReadableLog(line string) string {
	if !strings.HasPrefix(line, "{") || !json.Valid([]byte(line)) {
		return line
	}
	return readableRecord(line)
}

// readableQuote is like ReadableLog for a line that a suspect quotes. That begins with its node, and may be truncated.
func readableQuote(quote string) string {
	node, line, _ := strings.Cut(quote, ": ")
	if !strings.HasPrefix(line, "{") {
		return quote
	}
	return node + ": " + readableRecord(line)
}

// readableRecord formats the complete fields at the start of a JSON object, and marks a rest with an ellipsis.
func readableRecord(line string) string {
	var head [len(recordKeys)]string
	var fields []string
	decoder := json.NewDecoder(strings.NewReader(line)) // unlike a map, it keeps the order of the fields
	_, _ = decoder.Token()                              // the opening brace
	for decoder.More() {
		token, _ := decoder.Token()
		name, _ := token.(string)
		var raw json.RawMessage
		if err := decoder.Decode(&raw); err != nil {
			break
		}
		value, isText := logValue(raw)
		place := slices.IndexFunc(recordKeys[:],
			func(keys []string) bool { return slices.Contains(keys, strings.ToLower(name)) })
		if place >= 0 && head[place] == "" {
			head[place] = value
			continue
		}
		if isText && (value == "" || strings.ContainsFunc(value, unicode.IsSpace)) {
			value = strconv.Quote(value)
		}
		fields = append(fields, name+"="+value)
	}
	if head[2] == "" { // without a message, it may be data
		return line
	}
	if !json.Valid([]byte(line)) {
		fields = append(fields, "…")
	}
	if at, err := time.Parse(time.RFC3339Nano, head[0]); err == nil {
		head[0] = at.Format("15:04:05.000")
	}
	head[1] = strings.ToUpper(head[1])
	return strings.Join(strings.Fields(strings.Join(head[:], " ")), " ") + strings.TrimRight("  "+strings.Join(fields, " "), " ")
}

// logValue returns a string without its quotes, and any other value as compact JSON.
func logValue(raw json.RawMessage) (value string, isText bool) {
	if raw[0] == '"' && json.Unmarshal(raw, &value) == nil {
		return value, true
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, raw) // it is valid
	return compact.String(), false
}
