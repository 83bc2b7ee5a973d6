/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/screen.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/text/interrupt.h"
#include "cli/text/terminal.h"

enum {
	DEFAULT_COLUMNS = 80,
	DEFAULT_LINES = 24,
	HEADING_LINES_MAX = 3,
	TABLE_EXTRA_LINES = 2, /* a blank line and the column titles */
	TABLES_MAX = 8,
};

static struct winsize terminal_size(void)
{
	struct winsize size;
	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
		size = (struct winsize){.ws_col = DEFAULT_COLUMNS, .ws_row = DEFAULT_LINES};
	return size;
}

/** Wraps TEXT at spaces, and ends it with "..." if it needs too many lines. Returns the number of lines. */
static size_t print_heading(const char *text, size_t width)
{
	size_t lines = 0;
	for (; *text && lines < HEADING_LINES_MAX; lines++) {
		size_t size = strlen(text);
		const char *more =
			size > width && lines + 1 == HEADING_LINES_MAX && width > strlen("...") ? "..." : "";
		if (size > width) {
			size = width - strlen(more);
			const char *space = memrchr(text, ' ', size + 1);
			size = space && space > text ? (size_t)(space - text) : size;
		}
		printf("%.*s%s\n", (int)size, text, more);
		text += size + (text[size] == ' ');
	}
	return lines;
}

/** Gives TABLE one more row if it has one and the LINES left are enough. */
static bool grow(const struct screen_table *table, size_t *shown, size_t *lines)
{
	size_t needed = *shown == 0 ? TABLE_EXTRA_LINES + 1 : 1;
	if (*shown == json_array_size(table->rows) || needed > *lines)
		return false;
	*lines -= needed;
	++*shown;
	return true;
}

static void share_lines(const struct screen_table *tables, size_t count, size_t lines, size_t *shown)
{
	while (grow(&tables[0], &shown[0], &lines))
		continue;
	for (bool grown = true; grown;) {
		grown = false;
		for (size_t i = 1; i < count; i++)
			grown |= grow(&tables[i], &shown[i], &lines);
	}
}

static void print_table(const struct screen_table *table, size_t rows)
{
	struct output out;
	putchar('\n');
	output_begin(&out, OUTPUT_TABLE, table->columns, table->column_count);
	out.no_wrap = true;
	for (size_t i = 0; i < rows; i++)
		output_add(&out, json_incref(json_array_get(table->rows, i)));
	output_end(&out);
}

void screen_draw(const char *heading, const struct screen_table *tables, size_t count)
{
	KV_ASSERT(count > 0 && count <= TABLES_MAX);
	bool terminal = output_is_terminal();
	size_t shown[TABLES_MAX] = {0}, lines = SIZE_MAX, hidden = 0;
	if (terminal) {
		struct winsize size = terminal_size();
		terminal_control(stdout, "\033[H\033[2J");
		size_t used = print_heading(heading, size.ws_col) + 1; /* and the footer */
		lines = size.ws_row > used ? size.ws_row - used : 0;
	} else {
		printf("%s\n", heading);
	}
	share_lines(tables, count, lines, shown);
	for (size_t i = 0; i < count; i++) {
		if (shown[i] > 0)
			print_table(&tables[i], shown[i]);
		hidden += json_array_size(tables[i].rows) - shown[i];
	}
	if (terminal)
		printf("Press q to quit.");
	if (hidden > 0)
		printf(" %zu more %s a taller terminal.", hidden, hidden == 1 ? "row needs" : "rows need");
}

/** Makes key presses readable at once, Ctrl-C among them. False if the keyboard is not this process's to read. */
static bool take_keyboard(struct termios *ret_saved)
{
	if (!output_is_terminal() || tcgetpgrp(STDIN_FILENO) != getpgrp() ||
	    tcgetattr(STDIN_FILENO, ret_saved) != 0)
		return false;
	struct termios keys = *ret_saved;
	keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	keys.c_cc[VINTR] =
		_POSIX_VDISABLE; /* a second Ctrl-C would end the process before the modes are restored */
	keys.c_cc[VMIN] = 1;
	keys.c_cc[VTIME] = 0;
	return tcsetattr(STDIN_FILENO, TCSANOW, &keys) == 0;
}

bool screen_wait(unsigned wait_ms)
{
	struct termios saved = {0};
	bool keyboard = take_keyboard(&saved), quit = false;
	struct pollfd input = {.fd = keyboard ? STDIN_FILENO : -1, .events = POLLIN};
	usec_t end_us = clock_mono_us() + wait_ms * USEC_PER_MSEC;
	for (usec_t now_us = clock_mono_us(); now_us < end_us && !quit && !interrupt_pending();
	     now_us = clock_mono_us()) {
		cc_t key;
		if (poll(&input, 1, (int)((end_us - now_us) / USEC_PER_MSEC) + 1) <= 0)
			continue;
		if (read(STDIN_FILENO, &key, 1) == 1)
			quit = key == 'q' || key == 'Q' || key == saved.c_cc[VINTR];
		else
			input.fd = -1;
	}
	if (keyboard)
		tcsetattr(STDIN_FILENO, TCSANOW, &saved);
	return !quit && !interrupt_pending();
}
