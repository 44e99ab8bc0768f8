# Reads the log of `go test -v` and prints why each test failed: its failed assertions, and the first line of each of
# its last log messages. The middle of a line longer than 300 characters is omitted.

function short(line) {
  return length(line) <= 300 ? line : substr(line, 1, 170) " [...] " substr(line, length(line) - 120)
}

function keep(list, count, most) { # adds the current line to the test's list, which keeps only the latest lines
  list[test, count[test]++ % most] = short($0)
}

function tell(list, count, most,    i) {
  for (i = count[test] > most ? count[test] - most : 0; i < count[test]; i++) print list[test, i % most]
  count[test] = 0
}

/^=== (RUN|CONT|NAME) / { test = $3; more = 0; next }
/^ *--- FAIL: / {
  test = $3
  print "--- FAIL: " test " " $4
  tell(words, said, 12)
  tell(assertions, asserted, 40)
  more = 0
  next
}
/^(panic: |fatal error: |# )/ { more = 25 } # "# " starts a compiler error
more > 0 { more--; print short($0); next }
/^ +\tError Trace:/ { asserts = 1 }
asserts && /^ +\t/ { keep(assertions, asserted, 40); next }
{ asserts = 0 }
/^ +[^ ]+\.go:[0-9]+: ./ { keep(words, said, 12) }
