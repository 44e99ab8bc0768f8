// Package sshhosts runs each node on a machine of its own, which the program ssh reaches.
//
// One ssh session for each machine carries everything: coup itself, which copies itself there once; the calls to its
// agent there, which keeps the node and breaks its links; and the connections of clients, so that no fault cuts their
// path.
//
// When the session ends, however it ends, the agent ends the node, takes back its packet rules and removes its folder.
// A second process does that if the agent dies.
package sshhosts
