package crashpoint

import "slices"

// Avoid keeps the search from arming the classes of some points. It is not saved with the coverage.
func (c *Coverage) Avoid(points []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.avoided = slices.Clone(points)
}

// Avoids reports whether a class has one of the points that were passed to Avoid.
func (c *Coverage) Avoids(class string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.avoidedClasses(), class)
}

func (c *Coverage) avoidedClasses() (classes []string) {
	for _, point := range c.avoided {
		classes = append(classes, classOf(point, c.total.Classes))
	}
	return classes
}

// candidates returns the classes that the search may arm, in order.
func (c *Coverage) candidates() []string {
	avoided := c.avoidedClasses()
	return slices.DeleteFunc(c.total.names(), func(class string) bool { return slices.Contains(avoided, class) })
}
