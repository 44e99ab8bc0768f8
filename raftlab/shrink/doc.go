// Package shrink minimizes a failing scenario. It removes and rewrites lines for as long as the same check keeps
// failing, and tests each candidate with scenario.Replay. Package bisect provides the generic list reduction; this
// package adds the transformations that are specific to the scenario language.
//
// Minimizing a simulated run takes these steps:
//
//   - Record the run as scenario lines (see sim.Script): ticks, message deliveries, crashes, hanging or failing
//     writes, requests and membership changes. Recording does not change the run or its trace hash.
//   - Replay the lines. Drop those that cannot be executed, and everything after the failure. If the failure does not
//     recur, try other seeds.
//   - Remove lines: first all lines of one kind or for one node, then halves, quarters and so on down to single lines
//     (ddmin), then pairs.
//   - Remove nodes, two at a time and then singly.
//   - Replace up to 24 lines with a more general one, such as "deliver all", "campaign 0" or "tick until 0.state is
//     leader".
//   - Simplify settings, keys, values and node numbers.
//   - If more than 15 lines remain, move or replace some at random.
//
// If another seed or a random change was used, [Shrunk.Drawn] is set. Such a scenario fails the same check but is not
// an excerpt of the original run.
//
// Minimization ends when no step makes progress or the time budget runs out.
package shrink
