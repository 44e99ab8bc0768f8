package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Decode parses one JSON object as strictly as a node does: the body must be valid UTF-8, contain only known fields,
// and have no trailing data. By itself, encoding/json would replace invalid text and match field names
// case-insensitively.
func Decode(body []byte, into any) error {
	if !utf8.Valid(body) {
		return errors.New("it is not UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return plain(err)
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("unexpected data after the JSON value")
	}
	return exact(body)
}

// plain rewords a decoding error so that it does not mention Go types.
func plain(err error) error {
	wrong := new(json.UnmarshalTypeError)
	switch {
	case err == io.EOF:
		return errors.New("it is empty")
	case !errors.As(err, &wrong):
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	case wrong.Field == "":
		return fmt.Errorf("it has type %s", wrong.Value)
	}
	must := "a whole number from 0 to 2^64-1"
	switch wrong.Type.Kind() {
	case reflect.String:
		must = "a text"
	case reflect.Bool:
		must = "true or false"
	case reflect.Slice:
		must = "a list"
	case reflect.Struct:
		must = "an object"
	}
	return fmt.Errorf("%q must be %s, but is %s", wrong.Field, must, wrong.Value)
}

// exact rejects two things that encoding/json silently accepts and misreads: a field name in the wrong case, and an
// unpaired surrogate. All field names consist of lowercase letters and underscores. body must be valid JSON.
func exact(body []byte) error {
	for {
		begin := bytes.IndexByte(body, '"')
		if begin < 0 {
			return nil
		}
		body = body[begin+1:]
		length, escaped := 0, false
		for {
			next := bytes.IndexAny(body[length:], `"\`)
			length += next
			if body[length] == '"' {
				break
			}
			escaped = true
			length += 2
		}
		text := body[:length]
		body = body[length+1:]
		if escaped && halfPair(text) {
			return errors.New("a string contains an unpaired surrogate")
		}
		if name := bytes.TrimLeft(body, " \t\r\n"); len(name) == 0 || name[0] != ':' {
			continue
		}
		if err := exactName(text, escaped); err != nil {
			return err
		}
	}
}

func exactName(text []byte, escaped bool) error {
	name := string(text)
	if escaped {
		if err := json.Unmarshal([]byte(`"`+name+`"`), &name); err != nil {
			return err
		}
	}
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_") != "" {
		return errors.New("unknown field " + strconv.Quote(name) + ": field names are lowercase")
	}
	return nil
}

// halfPair reports whether a JSON string contains an escaped surrogate without its other half.
func halfPair(text []byte) bool {
	high := false // the previous escape was a high surrogate
	for len(text) > 0 {
		next := bytes.IndexByte(text, '\\')
		if next != 0 && high {
			return true
		}
		if next < 0 {
			return false
		}
		text = text[next:]
		if text[1] != 'u' {
			if high {
				return true
			}
			text = text[2:]
			continue
		}
		unit, _ := strconv.ParseUint(string(text[2:6]), 16, 16)
		text = text[6:]
		switch low := unit >= 0xdc00 && unit < 0xe000; {
		case high != low:
			return true
		case low:
			high = false
		default:
			high = unit >= 0xd800 && unit < 0xdc00
		}
	}
	return high
}
