// Package shrink removes lines from a failing scenario as long as the same check still fails.
//
// Whether it does is found out by playing what is left: see scenario.Replay. Reduce is the plain part, for lists of
// anything; Shrinker knows the language of scenarios, and also rewrites: it takes nodes out of the cluster, joins
// lines, and puts one line that says more in the place of several.
//
//  1. Record the run as lines of the scenario language: ticks, messages that arrive, crashes, writes that hang or
//     fail, requests, changes of members. Recording changes nothing: the trace hash stays the same.
//  2. Replay it. Lines that cannot be played are dropped, and so is all after the failure.
//  3. Remove lines while the same check fails: all of a kind or of a node, then halves, quarters, down to single lines
//     (ddmin) and pairs.
//  4. Remove nodes, two at a time and then one.
//  5. Merge lines. deliver all, campaign 0 or tick until 0.state is leader replace up to 24 lines.
//  6. Simplify settings, keys, values and node numbers.
//  7. Draw lines if more than 15 are left: some are moved or replaced at random. Lines are also tried with other seeds
//     if the run does not fail in replay. The output says when that helped. Such a scenario fails by the same check,
//     but is no part of the run.
//
// It ends when nothing helps any more, or with the budget.
package shrink
