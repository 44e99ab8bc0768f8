package crashpoint

// A Namer names the calls of one run of a node's process, as a Watcher does. The zero Namer is ready to use.
type Namer struct{ names namer }

// Name returns the crash point of the next call.
func (n *Namer) Name(c Call) string { return n.names.name(c) }

// Describe returns the text of Hit.Seen for a call.
func Describe(c Call) string { return shorten(string(c.Op) + " " + c.Path + " " + c.To) }

// Recorded notes that a trace of file operations has these points. No trigger gets credit for them.
func (c *Coverage) Recorded(points []string) {
	more := record{Classes: map[string]classCounts{}}
	for _, point := range points {
		more.Classes[point] = classCounts{}
	}
	c.count(more)
}

// RecordImage counts a crash image of a point that was checked fully or partly.
func (c *Coverage) RecordImage(point string, fully bool) {
	counts := classCounts{PartlyChecked: map[string]int{c.build: 1}}
	if fully {
		counts.Images, counts.PartlyChecked = counts.PartlyChecked, nil
	}
	c.count(record{Classes: map[string]classCounts{point: counts}})
}

// Images returns how many images of a point's class this build has had checked fully and partly.
func (c *Coverage) Images(point string) (fully, partly int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.total.Classes[classOf(point, c.total.Classes)]
	return counts.Images[c.build], counts.PartlyChecked[c.build]
}

// IsDiscarded reports whether a point or class is a call inside a directory that a recovery deletes without reading it.
func (c *Coverage) IsDiscarded(point string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total.isDiscarded(point)
}
