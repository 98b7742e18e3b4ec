# Adds up lines of the form ITEM,CENTS. Exits with 65 (bad input) at any other line.
{ sub(/\r$/, "") }
NF != 2 || $2 !~ /^-?[0-9]+$/ {
	print FILENAME ":" FNR ": expected ITEM,CENTS" >"/dev/stderr"
	bad = 1
	exit 65
}
{ sum += $2 }
END { if (!bad) print sum + 0 }
