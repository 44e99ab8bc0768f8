// Package format formats numbers and durations for display, and makes untrusted text safe to show.
package format

import (
	"fmt"
	"strings"
	"time"
)

// Count formats a number with thousands separators.
func Count(n int) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Of formats a count with a noun, such as "1 fault" or "1,200 faults".
func Of(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return Count(n) + " " + thing
}

// Seconds formats a duration like 12.3s.
func Seconds(d time.Duration) string { return fmt.Sprintf("%.1fs", d.Seconds()) }

// Time formats a duration like 12.3s or, from 100 seconds up, like 1h20m.
func Time(d time.Duration) string {
	if d < 100*time.Second {
		return Seconds(d)
	}
	return Short(d.Round(time.Second))
}

// Short formats a duration without trailing zero units: 2h instead of 2h0m0s.
func Short(d time.Duration) string {
	text := d.String()
	if d >= time.Minute && d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d >= time.Hour && d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Latency formats a short duration with about three significant digits or fewer.
func Latency(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return fmt.Sprintf("%dµs", d.Microseconds())
	case d < 9950*time.Microsecond:
		return fmt.Sprintf("%.1fms", d.Seconds()*1e3)
	case d < time.Second:
		return fmt.Sprintf("%.0fms", d.Seconds()*1e3)
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}
