package sqlclient

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strconv"

	"coup/workload/sqlspec"
)

// payloadSizes are the sizes in bytes of the optional large value of an item. The larger ones exceed what PostgreSQL
// and InnoDB keep within a row.
var payloadSizes = []int{300, 1500, 3000, 9000, 20_000}

// payloadOf returns the large value of an item. It does not compress, and follows from the key, so any read can check
// it.
func payloadOf(key string) string {
	random := rand.New(rand.NewPCG(uint64(idOf(key)), 0))
	data := make([]byte, base64.RawURLEncoding.DecodedLen(payloadSizes[random.IntN(len(payloadSizes))]))
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	return base64.RawURLEncoding.EncodeToString(data)
}

func insertWithPayload(t *transaction, r row) result {
	id, payload := idOf(r.key), payloadOf(r.key)
	inserted := t.do("INSERT INTO @items (k, id, grp, parent, bytes, payload) VALUES (%s, %s, %s, %s, %s, %s)",
		text(r.key), number(id), number(idOf(sqlspec.Group(r.key))), number(id%parents), number(int64(len(payload))),
		text(payload))
	return t.record(r, ledgerEntry{bytes: len(payload)}, inserted)
}

// togglePayload reads an item by an update that sets its large value, or makes it NULL.
func togglePayload(t *transaction, r row) result {
	set, payload := "bytes = NULL, payload = NULL", ""
	if t.random.IntN(2) == 0 {
		payload = payloadOf(r.key)
		set = fmt.Sprintf("bytes = %s, payload = %s", number(int64(len(payload))), text(payload))
	}
	updated := t.do("UPDATE %s SET n = n + 1, %s WHERE %s", r.from, set, r.where)
	if updated.count == 1 {
		t.requireColumn(r, "coalesce(length(payload), 0)", len(payload))
		t.record(r, ledgerEntry{added: 1, version: integer(t.ownColumn(r, "n")), bytes: len(payload)}, updated)
	}
	return r.found(updated.count)
}

// payloadColumns are the columns that damagedPayload needs.
const payloadColumns = "k, bytes, payload"

// damagedPayload returns the key of a row with a wrong large value, or "". It accepts NULL if nullable is set.
func damagedPayload(found result, nullable bool) string {
	for _, row := range found.rows {
		if nullable && row[1]+row[2] == "" {
			continue
		}
		if want := payloadOf(row[0]); row[1] != strconv.Itoa(len(want)) || row[2] != want {
			return row[0]
		}
	}
	return ""
}

var payloadChanged = finding{Code: sqlspec.LargeValueChanged, Kind: sqlspec.LargeValue}

func selectPayload(t *transaction, r row) result {
	r.content = payloadColumns
	found := selectRow(t, r)
	if key := damagedPayload(found, true); key != "" {
		t.impossible(payloadChanged, "The key is %.100q", key)
	}
	return found
}

// auditedPayloads is the number of large values that an audit reads.
const auditedPayloads = 200

// checkPayloads reads the large values that follow a random position.
func (a *audit) checkPayloads() {
	if !a.features.has[sqlspec.LargeValue] {
		return
	}
	a.plan(tableScans)
	if key := damagedPayload(a.do("SELECT %s FROM @items JOIN (SELECT k AS chosen FROM @items WHERE bytes IS NOT NULL OR "+
		"payload IS NOT NULL ORDER BY id < %d, id LIMIT %d) c ON k = chosen", payloadColumns, a.random.Int64N(maxID),
		auditedPayloads), false); key != "" {
		a.impossible(payloadChanged, "The key is %.100q", key)
	}
}
