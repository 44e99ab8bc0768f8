package migrate

import (
	"time"

	"github.com/pelletier/go-toml/v2"
)

// SystemFile returns the system file that a stored run names, with today's keys. A file that needs no change, or that
// is invalid, is returned as it is.
func SystemFile(text []byte) []byte {
	var keys map[string]any
	if toml.Unmarshal(text, &keys) != nil || keys["start_timeout"] == nil {
		return text
	}
	length := func(key string) time.Duration {
		d, _ := time.ParseDuration(valueAt[string](keys, key)) // the reader reports an invalid one
		return d
	}
	if keys["ready"] == nil || length("start_timeout") > length("ready") { // the longer one applied
		keys["ready"] = keys["start_timeout"]
	}
	delete(keys, "start_timeout")
	converted, _ := toml.Marshal(keys) // what was decoded can be encoded
	return converted
}
