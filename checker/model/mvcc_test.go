package model

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// sequential parses operations on one key that run one after another. They are separated by semicolons, and each has a
// type, an argument, and then any of =RESULT, @REVISION, !ERROR and ? for an unknown outcome.
func sequential(t *testing.T, text string) (ops []history.Op) {
	decode := func(text string) history.Value {
		v, err := history.DecodeValue([]byte(text))
		require.NoError(t, err)
		return v
	}
	for i, line := range strings.Split(text, ";") {
		words, at := strings.Fields(line), time.Duration(2*i+1)*time.Second
		op := history.Op{Index: int64(i), Process: i, F: history.F(words[0]), Key: "k", Outcome: history.OK, Invoke: at,
			Return: at + time.Second}
		for _, word := range words[1:] {
			switch word[0] {
			case '=':
				op.Out = decode(word[1:])
			case '@':
				op.Revision = uint64(decode(word[1:]).(history.Int))
			case '!':
				op.Outcome, op.Error = history.Fail, word[1:]
			case '?':
				op.Outcome, op.Return = history.Info, history.Never
			default:
				op.In = decode(word)
			}
		}
		ops = append(ops, op)
	}
	return ops
}

const notDecided record.AnomalyKind = "undecided"

func requireKind(t *testing.T, want record.AnomalyKind, found record.Finding, text string) {
	t.Helper()
	var kind record.AnomalyKind
	if len(found.Anomalies) > 0 {
		kind = found.Anomalies[0].Kind
	} else if len(found.Unknown) > 0 {
		kind = notDecided
	}
	require.Equal(t, want, kind, "%s\n%v %v", text, found.Broken, found.Unknown)
}

// Catches a rule that is missing, or off by one revision.
func TestMultiVersionRules(t *testing.T) {
	const base = "write 1 @10; delete @20; write 2 @30;"
	watch := func(start int, messages string) string {
		return fmt.Sprintf("watch-stream [[%d],0,100,1] =[[%s]]", start, messages)
	}
	for want, histories := range map[record.AnomalyKind][]string{
		"": {
			"read-at 9; read-at 10 =1; read-at 19 =1; read-at 20; read-at-and-write [30,3] =2 @40",
			"compact 20 ?; read-at 19 =1; read-at 19 !compacted; read-at 31 !future_revision",
			"write 3 ?; read-at 31 =3", "delete ?; read-at 31; read-at 32", "delete ?;" + watch(31, "[35,null]"),
			watch(10, `[10,1],["progress",19],[20,null]`), watch(31, `["progress",30]`),
			"compact 20;" + watch(10, `[10,1],["compacted",20]`),
			"compact 20; compact 20 !compacted; compact 31 !future_revision; watch-stream [[19,31],0,1,0] !compacted",
			"watch-stream [[10,31],0,1,0] !future_revision", "delete @40; delete", "delete ?; delete",
		},
		record.AnomalyFalseCompacted: {"read-at 10 !compacted; compact 20", "compact 20; read-at 20 !compacted",
			"compact 20 !busy; read-at 10 !compacted", "compact 20;" + watch(20, `["compacted",null]`),
			"compact 20; watch-stream [[20,31],0,1,0] !compacted", "compact 20; compact 21 !compacted"},
		record.AnomalyFalseFuture: {"read-at 30 !future_revision", "compact 30 !future_revision",
			"watch-stream [[10,30],0,1,0] !future_revision"},
		record.AnomalyMissedWrite: {"delete", "delete !busy; delete", "delete; delete @40"},
		record.AnomalyWrongVersion: {"read-at 20 =1", "read-at 29 =2", "compact 20; read-at 10", "delete ?; read-at 15",
			"write 3 ?; read-at 25 =3", "delete ?; write 3 @40; read-at 35; read-at 45", "read-at-and-write [10,3] =2 @40"},
		record.AnomalyFailedWrite:    {"read-at-and-write [99,3] !future_revision; read =3 @31"},
		record.AnomalyUnwrittenValue: {"read-at 30 =7", watch(31, "[31,3]") + "; write 3 ?"},
		record.AnomalyRevisions:      {"write 3 @25", "delete @20", watch(31, "[31,2]")},
		record.AnomalyWatchDeletion:  {watch(31, "[31,null]"), "delete ?;" + watch(31, "[31,null],[32,null]")},
		record.AnomalyWatchEarly:     {watch(31, "[30,2]")},
		record.AnomalyWatchOrder:     {watch(10, "[10,1],[10,1]")},
		record.AnomalyWatchMissed: {watch(10, "[10,1],[30,2]"), watch(21, `["progress",30]`),
			"compact 20; compact 30; watch-stream [[20,31],0,100,0] =[[[30,2]],[]]"},
		record.AnomalyFloorDeletion: {"compact 20;" + watch(20, "[30,2]")},
		record.AnomalyWatchGap:      {"compact 30;" + watch(10, "[30,2]")},
		record.AnomalyProgressEarly: {watch(32, `["progress",30]`)},
		record.AnomalyProgressAhead: {watch(30, `["progress",30],[30,2]`)},
		notDecided:                  {"write 3", "write 1 @40", watch(10, "10,1"), "watch-stream [[1,2],0,1,0] =[[]]"},
	} {
		for _, text := range histories {
			requireKind(t, want, checkMultiVersion(sequential(t, base+text), conditions{}), text)
		}
	}
	for text, want := range map[string]record.AnomalyKind{
		"read-at 29 !compacted; write 3 @31": "", "read-at 30 !compacted; write 3 @31": record.AnomalyFalseCompacted,
	} {
		requireKind(t, want, checkMultiVersion(sequential(t, base+text), conditions{autoCompacts: true}), text)
	}
}

// Catches a change of unknown outcome that excuses responses which contradict each other.
func TestAnUnseenChangeHasOneRevision(t *testing.T) {
	const watched = `write 2 ?; watch-stream [[11],0,100,1] =[[["progress",14]]];`
	for text, want := range map[string]record.AnomalyKind{
		"write 2 ?; read-at 12 =2; read-at 11 =1":              "",
		"write 2 ?; read-at 11 =2; read-at 12 =1":              record.AnomalyWrongVersion,
		"delete ?; read-at 11; read-at 11 =1":                  record.AnomalyWrongVersion,
		"write 2 ?; write 3 @13; read-at 12 =2; read-at 14 =2": record.AnomalyWrongVersion,
		watched + "read-at 15 =2":                              "",
		watched + "read-at 14 =2":                              record.AnomalyWatchMissed,
	} {
		ops := sequential(t, "write 1 @10;"+text)
		require.Equal(t, want == "", referenceMultiVersion(false)(ops), text)
		requireKind(t, want, checkMultiVersion(ops, conditions{}), text)
	}
}

// Catches an acknowledged purge that excuses a loss after a read has shown where it ended.
func TestAPurgeEndsBeforeTheEntriesOfLaterReads(t *testing.T) {
	ops := sequential(t, "publish 1 ?; purge; read =[[10,1]]; read =[]")
	require.False(t, referenceRetention(ops))
	requireKind(t, record.AnomalyRetainedLost, checkRetention(ops), "")
}

// Catches a store that is accused because it removes entries one by one.
func TestAReadMaySeeAPurgeHalfDone(t *testing.T) {
	ops := sequential(t, "publish 1 @10; publish 2 @20; read =[[20,2]]; purge")
	ops[2].Return = ops[3].Return
	require.True(t, referenceRetention(ops))
	requireKind(t, "", checkRetention(ops), "")

	ops = sequential(t, "publish 1 @10; purge; publish 2 @20; read =[[20,2]]; read =[]")
	ops[1].Return = ops[3].Return
	require.True(t, referenceRetention(ops))
	requireKind(t, "", checkRetention(ops), "an entry is published before the purge has chosen its last one")
}

// Catches a gradual purge that is accused because it timed out, and a loss that it hides.
func TestAGradualPurgeOfUnknownOutcomeIsInDoubt(t *testing.T) {
	const halfway = "publish 1 @10; purge ?; publish 2 @20; publish 3 @30; read =[[20,2],[30,3]];"
	finding := checkRetention(sequential(t, halfway+"read =[[30,3]]"))
	require.Empty(t, finding.Broken)
	require.Len(t, finding.Unknown, 1)
	require.Contains(t, finding.Unknown[0], gradualRemoval)

	requireKind(t, record.AnomalyRetainedLost, checkRetention(sequential(t, halfway+"publish 4 @40; read =[]")),
		"the purge had chosen its last entry before this one was published")
}

// Catches one divergence that is reported as several bugs.
func TestDivergenceExplainsLaterAnomaliesOfOtherKeys(t *testing.T) {
	ops := sequential(t, "write 1 !busy; read =1 @5; write 1 @10; read-at 10")
	ops[2].Key, ops[3].Key = "other", "other"
	require.Len(t, checkMultiVersion(ops[2:], conditions{}).Anomalies, 1)
	found := checkMultiVersion(ops, conditions{})
	require.Len(t, found.Anomalies, 1)
	requireKind(t, record.AnomalyFailedWrite, found, "")
	require.Len(t, found.Unknown, 1, "an entry for the failed write must not let the cluster count as tested")

	ops[1] = sequential(t, "read; read-at 5 =1")[1]
	require.Len(t, checkMultiVersion(ops, conditions{}).Unknown, 1, "only a read at a revision saw the failed write")
}

// Catches a harmless or an unrelated anomaly that hides another one in the same watch or log.
func TestOneAnomalyDoesNotHideTheNext(t *testing.T) {
	kinds := func(found record.Finding) (all []record.AnomalyKind) {
		for _, a := range found.Anomalies {
			all = append(all, a.Kind)
		}
		return all
	}
	const versions = "write 1 @10; write 2 @20; write 3 @30; watch-stream [[10],0,1,1] "
	for messages, first := range map[string]record.AnomalyKind{
		`=[[["progress",5],[10,1],[30,3]]]`:  record.AnomalyProgressEarly,
		`=[[["progress",10],[10,1],[30,3]]]`: record.AnomalyProgressAhead,
	} {
		require.Equal(t, []record.AnomalyKind{first, record.AnomalyWatchMissed},
			kinds(checkMultiVersion(sequential(t, versions+messages), conditions{})))
	}
	require.ElementsMatch(t, []record.AnomalyKind{record.AnomalyWatchGap, record.AnomalyWatchMissed},
		kinds(checkMultiVersion(sequential(t, "compact 15;"+versions+"=[[[30,3]]]"), conditions{})))
	require.Equal(t, []record.AnomalyKind{record.AnomalyMissedWrite, record.AnomalyRemovedReturned}, kinds(checkRetention(
		sequential(t, "publish 1 @10; publish 2 @20; read =[[10,1]]; purge; read =[[10,1],[20,2]]"))))
}

// Catches a store that is accused because its client never reports the revision of a delete.
func TestDeletesWithoutRevisionsAreNotChecked(t *testing.T) {
	text := "write 1 @10;" + strings.Repeat("delete;", mostIdleDeletes) + "write 2 @30; read-at 29"
	requireKind(t, notDecided, checkMultiVersion(sequential(t, text), conditions{}), text)
}

// Catches a removal of unknown outcome that excuses too much or too little.
func TestRetentionRules(t *testing.T) {
	const base = "publish 1 @10; publish 2 @20;"
	for want, histories := range map[record.AnomalyKind][]string{
		"": {
			"trim 20; read =[[20,2]]; purge; read =[]", "trim 20 ?; read =[[10,1],[20,2]]; read =[[20,2]]",
			"purge ?; publish 3 @30; publish 4 @40; read =[[40,4]]", "publish 3 ?; purge; read =[]; read =[[30,3]]",
			"purge ?; purge; publish 3 @30; read =[[30,3]]; read =[]", "purge; read =[] @20",
			"purge ?; read =[[20,2]]; read =[]", "read =[[10,1],[20,2]] @20; purge; read =[]",
			"purge; read =[] @20; publish 3 @30; read =[[30,3]]",
		},
		record.AnomalyRetainedLost: {"read =[]", "trim 20; read =[]", "trim 20 ?; read =[]", "purge !busy; read =[]",
			"read =[]; purge", "read =[[20,2]]; purge", "purge; publish 3 @30; read =[]",
			"purge ?; read =[]; publish 3 @30; read =[]"},
		record.AnomalyRemovedReturned: {"trim 20; read =[[10,1],[20,2]]", "purge; read =[[20,2]]",
			"purge ?; read =[]; read =[[10,1],[20,2]]"},
		record.AnomalyMissedWrite:     {"purge ?; read =[[10,1]]", "publish 3 @30; read =[[10,1],[30,3]]"},
		record.AnomalyReorderedWrites: {"read =[[20,2],[10,1]]"},
		record.AnomalyRevisions:       {"purge; publish 3 @1", "purge ?; read =[] @19", "purge; read =[] @20; read =[]"},
		notDecided:                    {"read =[1,2]", "publish 3"},
	} {
		for _, text := range histories {
			requireKind(t, want, checkRetention(sequential(t, base+text)), text)
		}
	}
}

// Catches a soak that rejects a late effect of an operation of unknown outcome, or accepts any change after one.
func TestUnknownOutcomesInALaterWindow(t *testing.T) {
	const log = "publish 1 @10; publish 2 @20; read =[[10,1],[20,2]];"
	for text, valid := range map[string]bool{
		log + "read =[[20,2]]": false, "trim 20 ?;" + log + "read =[[20,2]]": true, "trim 20 ?;" + log + "read =[]": false,
		"purge ?; publish 3 ?;" + log + "read =[[30,3]]": true, "publish 3 ?;" + log + "read =[[30,3]]": false,
		"purge ?;" + log + "read =[[20,2]]": true, "purge ?;" + log + "read =[[10,1]]": false,
		"read-at-and-write [5,2] ?; write 1; read =1; read =2": true, "compact 2 ?; write 1; read =1; read =2": false,
	} {
		ops := sequential(t, text)
		read := func(op history.Op) history.Event { return history.Event{F: op.F, Key: op.Key, Value: op.Out} }
		stored := LeftBehind([]record.Stored{{Read: read(ops[len(ops)-2])}}, ops, 1, 0)
		found := Durability(record.Evidence{Looks: []record.Look{{Stored: stored[0], Again: read(ops[len(ops)-1])}}})
		require.Equal(t, valid, len(found.Told) == 0, text)
	}
}
