package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Catches a failure of a crash image that is dated at its simulated crash, long before coup found it.
func TestTimeToDetection(t *testing.T) {
	const images = `, "scope": {"crash_images": {"took_ns": 20}}, "image_failures": [{"at_ns": 1}]`
	for name, c := range map[string]struct {
		at   time.Duration
		rest string
		want time.Duration
	}{
		"an anomaly":                 {7, "", 7},
		"a crash":                    {0, "", 300},
		"an image":                   {1, images, 320},
		"a first start, then images": {7, images, 7},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range map[string]string{
				"run.json":     `{"timeline": {"end": 300}` + c.rest + `}`,
				"verdict.json": fmt.Sprintf(`{"verdict": "violation", "reasons": [{"verdict": "violation", "at_ns": %d}]}`, c.at),
			} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			var r result
			if err := r.read(dir); err != nil || r.took != c.want {
				t.Errorf("the time is %v, want %v; error: %v", r.took, c.want, err)
			}
		})
	}
}
