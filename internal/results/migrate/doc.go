// Package migrate converts stored data to today's form. Every stored file passes through it when it is opened, so the
// rest of coup knows only one form. It never rewrites a file, and so the seals of a stored run stay valid.
//
// A file of a later version, or one that does not parse, is an error. The current versions are:
//
//	file                    field                   version
//	run.json, series.json   schema, record_version  1, 3
//	history.jsonl           that of run.json        3
//	faults.jsonl            that of run.json        3
//	incidents.jsonl         that of run.json        3
//	nodes/status.jsonl      that of run.json        3
//	verdict.json            schema, record_version  1, 3
//	control.json            schema                  2
//	minimized.json          schema                  2
//	a regression test       version                 1 (in package regression)
//	replay.json             schema                  1
//	clusters.json           schema                  3
//	test.json               version                 3
//	windows.jsonl           schema, in each line    3
//	course.json, past.json  schema                  2
//	batch.json, sweep.json  schema                  2
//	a shard's record        schema                  2
//	failed-before.json      format                  3
//	a claim at endpoints    schema                  1
//	crash point coverage    version                 3 (in package coverage)
//	stream.1.tsv            its name                1
//
// To change the meaning of a stored field, raise the version of its file, and convert the earlier ones here. A new
// optional field needs neither. Signatures and causes are not converted, because that would take the run that showed
// them: package failure computes the former ones instead.
//
// The packages that read files import this one, so it imports none of them.
package migrate
