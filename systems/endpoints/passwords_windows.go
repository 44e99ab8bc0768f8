package endpoints

// executeAgain does nothing, because a process cannot replace itself on Windows.
func executeAgain() {}
