package report

import (
	"fmt"

	"coup/checker/record"
	"coup/internal/format"
)

// imageLines describes the crash images of a run.
func imageLines(c *record.CrashImages, brief bool) []ScopeLine {
	if c == nil {
		return nil
	}
	text := fmt.Sprintf("%s checked (%s with data)", format.Count(c.Checked), format.Count(c.WithData))
	for _, part := range []struct {
		count int
		what  string
	}{
		{c.PartlyChecked, "partly checked"}, {c.Failed, "failed"}, {c.Unconfirmed, "unconfirmed"},
		{c.Skipped, "skipped as equal"},
	} {
		if part.count > 0 {
			text += fmt.Sprintf(", %s %s", format.Count(part.count), part.what)
		}
	}
	text += fmt.Sprintf("; %d of %d classes checked", c.CheckedClasses, c.Classes)
	if c.PartlyCheckedClasses > 0 {
		text += fmt.Sprintf(", and %d partly", c.PartlyCheckedClasses)
	}
	lines := []ScopeLine{{"images", text}}
	for i, suspect := range c.Suspects {
		if !brief || i < 2 {
			lines = append(lines, ScopeLine{"unconfirmed", suspect})
		}
	}
	return lines
}
