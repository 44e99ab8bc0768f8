// Command trackrecord measures how often coup reproduces each known bug, and how often the control run shows it. It
// updates the tables in docs/track-record.md.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"coup/internal/docgen"
	"coup/internal/knownbugs"
)

// section names the generated part of the page.
const section = "track record"

func main() {
	count := flag.Int("tries", 3, "number of tries for each run; 0 only rewrites the page")
	coup := flag.String("coup", "bin/coup", "path of the coup program")
	page := flag.String("write", "", "page to update; without it the tables are printed")
	only := flag.String("only", "", "comma-separated IDs of the bugs to try; the page keeps its other rows")
	kept := flag.String("keep", "", "file that records each try, so that an interrupted measurement can resume")
	flag.Parse()
	log.SetFlags(0)
	chosen := strings.FieldsFunc(*only, func(r rune) bool { return r == ',' })
	for _, id := range chosen {
		if _, err := knownbugs.Find(id); err != nil {
			log.Fatal(err)
		}
	}
	old, err := os.ReadFile(*page)
	if err != nil && !os.IsNotExist(err) {
		log.Fatal(err)
	}
	runner, err := open(*coup, *kept)
	if err != nil {
		log.Fatal(err)
	}
	measured := map[string]rates{}
	for id, row := range docgen.Rows(string(old), section, 1) {
		measured[strings.Trim(id, "`")] = rates{row[3], row[4]}
	}
	for _, b := range knownbugs.All() {
		if *count > 0 && (len(chosen) == 0 || slices.Contains(chosen, b.ID)) {
			if measured[b.ID], err = runner.measure(b, *count); err != nil {
				log.Fatal(err)
			}
			log.Printf("%s: detected in %s tries, and in %s control runs", b.ID, measured[b.ID].run, measured[b.ID].control)
		}
	}
	text := "## Bugs\n\n" + table(measured, false) +
		"\n## Documented weaknesses\n\nThe maintainers document these and do not consider them bugs.\n\n" +
		table(measured, true)
	if *page == "" {
		fmt.Print(text)
	} else if err := docgen.Write(*page, "Track record", section, "`make track-record` writes this.", text); err != nil {
		log.Fatal(err)
	}
}

// rates holds the detection rates of a bug's two runs, such as "2 of 3".
type rates struct{ run, control string }

func table(measured map[string]rates, documented bool) string {
	var rows []string
	for _, b := range knownbugs.All() {
		if r, ok := measured[b.ID]; ok && b.Documented == documented {
			rows = append(rows, fmt.Sprintf("| `%s` | %s | [%s](%s) | %s | %s |\n", b.ID, b.System(), b.Symptom, b.Link,
				r.run, r.control))
		}
	}
	slices.Sort(rows)
	return "| ID | system | symptom | detected | control |\n|---|---|---|---|---|\n" + strings.Join(rows, "")
}
