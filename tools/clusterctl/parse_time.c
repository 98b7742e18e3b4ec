/* Parses points in time. Unlike strptime and timegm, this rejects dates that do not exist. */
#include "parse_time.h"

#include "lang/parser.h"

#include <ctype.h>

static bool take_char(const char **text, const char *choices)
{
	bool found = **text != '\0' && strchr(choices, **text) != NULL;
	*text += found;
	return found;
}

static bool take_number(const char **text, int digits, int low, int high, int *ret_number)
{
	int number = 0;
	for (; digits > 0; digits--) {
		if (!isdigit((unsigned char)**text))
			return false;
		number = number * 10 + (*(*text)++ - '0');
	}
	*ret_number = number;
	return number >= low && number <= high;
}

static int days_in_month(int year, int month)
{
	static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	return days[month - 1] + (month == 2 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
}

static bool take_date(const char **text, msec *ret_time)
{
	int year;
	int month;
	int day;
	if (!take_number(text, 4, 1970, 9999, &year) || !take_char(text, "-") || !take_number(text, 2, 1, 12, &month) ||
	    !take_char(text, "-") || !take_number(text, 2, 1, days_in_month(year, month), &day))
		return false;
	msec days = day - 1;
	for (int i = 1970; i < year; i++)
		days += 337 + days_in_month(i, 2);
	for (int i = 1; i < month; i++)
		days += days_in_month(year, i);
	*ret_time = days * 86400000;
	return true;
}

/* HH:MM, with optional seconds and their fraction. */
static bool take_clock(const char **text, msec *ret_time)
{
	int hour;
	int minute;
	int second = 0;
	if (!take_number(text, 2, 0, 23, &hour) || !take_char(text, ":") || !take_number(text, 2, 0, 59, &minute) ||
	    (take_char(text, ":") && !take_number(text, 2, 0, 60, &second)))
		return false;
	*ret_time = ((hour * 60 + minute) * 60 + second) * (msec)1000;
	if (take_char(text, ".")) {
		for (msec unit = 100; isdigit((unsigned char)**text); unit /= 10)
			*ret_time += unit * (*(*text)++ - '0');
	}
	return true;
}

bool parse_time(const char *text, msec now, msec *ret_time)
{
	msec time = 0;
	msec clock = 0;
	msec offset = 0;
	if (parser_duration(slice_of(text), &time) == 0) {
		time = now - time;
	} else {
		if (!take_date(&text, &time) || (take_char(&text, "Tt ") && !take_clock(&text, &clock)))
			return false;
		bool west = *text == '-';
		if (!take_char(&text, "Zz") && take_char(&text, "+-") && !take_clock(&text, &offset))
			return false;
		if (*text != '\0')
			return false;
		time += clock + (west ? offset : -offset);
	}
	*ret_time = time > 0 ? time : 1; /* 0 would turn the filter off */
	return true;
}
