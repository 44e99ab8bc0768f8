# Names the functions that no sweep enters and for which raftlab/sweep/unreached.txt, the first file, has no reason.
NR == FNR { if ($1 != "#" && NF > 0) known[$1] = 1; next }
$NF == "0.0%" {
	split($1, place, ":")
	file = place[1]
	sub(/^coup\//, "", file)
	folder = file
	sub(/[^\/]*$/, "", folder)
	if (!(folder in known) && !(file in known) && !((file ":" $2) in known)) {
		if (!found++) print "No sweep enters these, and raftlab/sweep/unreached.txt does not say why:"
		print "  " file ":" place[2] " " $2
	}
}
END { exit found > 0 }
