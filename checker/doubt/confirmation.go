package doubt

// The doubts that a confirmation has not resolved.
var (
	UnconfirmedCluster = define("unconfirmed-cluster", "any failure of one of several clusters",
		"Fewer nodes, an overloaded machine or files outside `{data}` may be the cause, and it did not recur in a "+
			"full-size cluster that ran alone.")
	InheritedState = define("inherited-state", "any failure of the live cluster that follows crash images",
		"The images showed that the system recovers from files outside `{data}`, which this cluster has inherited.")
	ProjectData = define("project-data", "a value that nobody wrote, and the other violations of its checker",
		"The nodes changed their copies of files that existed before the run, which may hold older data.")
	UnconfirmedImage = define("unconfirmed-image", "a problem on a crash image",
		"It did not recur with the whole cluster, or a harmless image fails too, and no evidence explains that.")
)
