package sqlspec

// NoIndex is the note of a run that could force no index. The verdict shows it before other notes.
const NoIndex = "No index was tested, because no query plan showed one."
