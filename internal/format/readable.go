package format

import (
	"reflect"
	"strings"
	"unicode/utf8"
)

// longest is the maximum number of bytes of one string that a report shows. The history has the full text.
const longest = 2000

// Readable prepares untrusted text for a report: it truncates long text and applies [Visible].
func Readable(text string) string { return Visible(Truncate(text, longest)) }

// Truncate cuts text off after at most size bytes, between two characters, and marks the cut with an ellipsis.
func Truncate(text string, size int) string {
	if len(text) <= size {
		return text
	}
	for size > 0 && !utf8.RuneStart(text[size]) {
		size--
	}
	return text[:size] + "…"
}

// Texts returns a deep copy of v in which change has been applied to every string in its fields, slices and maps.
// Unexported fields and fields with the tag `text:"whole"` are unchanged.
func Texts[T any](v T, change func(string) string) T { return copyWithTexts(v, change, false) }

// AllTexts is like [Texts], but also changes the fields with that tag.
func AllTexts[T any](v T, change func(string) string) T { return copyWithTexts(v, change, true) }

func copyWithTexts[T any](v T, change func(string) string, all bool) T {
	copied := reflect.New(reflect.TypeFor[T]()).Elem()
	copied.Set(reflect.ValueOf(&v).Elem())
	changeTexts(copied, change, all)
	return copied.Interface().(T)
}

func changeTexts(v reflect.Value, change func(string) string, all bool) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(change(v.String()))
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && (all || f.Tag.Get("text") != "whole") {
				changeTexts(v.Field(i), change, all)
			}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			fresh := reflect.New(v.Type().Elem())
			fresh.Elem().Set(v.Elem())
			changeTexts(fresh.Elem(), change, all)
			v.Set(fresh)
		}
	case reflect.Slice:
		if v.IsNil() || v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		fresh := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(fresh, v)
		for i := range fresh.Len() {
			changeTexts(fresh.Index(i), change, all)
		}
		v.Set(fresh)
	case reflect.Map:
		if v.IsNil() {
			return
		}
		fresh := reflect.MakeMapWithSize(v.Type(), v.Len())
		for entries := v.MapRange(); entries.Next(); {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			key.Set(entries.Key())
			value.Set(entries.Value())
			changeTexts(key, change, all)
			changeTexts(value, change, all)
			fresh.SetMapIndex(key, value)
		}
		v.Set(fresh)
	}
}

// FirstSentence returns the first sentence of text's first line.
func FirstSentence(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	if sentence, _, more := strings.Cut(text, ". "); more {
		text = sentence + "."
	}
	return text
}

// OneLine escapes newlines, so that untrusted text cannot pose as separate lines of coup's output.
func OneLine(text string) string { return strings.ReplaceAll(text, "\n", `\n`) }

// LastLine returns the last line of text that is not blank.
func LastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

// List joins items as in a sentence: "a, b and c".
func List(items []string) string {
	last := len(items) - 1
	if last < 1 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}
