/* SPDX-License-Identifier: Apache-2.0 */
#include "base/pool.h"

#include <stdlib.h>

#include "base/fetch.h"

struct pool_piece {
	struct pool_piece *next;
};

void *pool_take(struct pool *p)
{
	KV_ASSERT(p->size >= sizeof(struct pool_piece));
	struct pool_piece *piece = p->newest;
	if (!piece)
		return malloc(p->size);
	KV_ASSERT(p->spares > 0);
	p->newest = piece->next;
	p->spares--;
	fetch(p->newest, p->size); /* for the next who takes one */
	return piece;
}

void pool_give(struct pool *p, void *piece)
{
	if (ADDRESS_SANITIZED || !piece || p->spares >= p->spares_max) {
		free(piece);
		return;
	}
	struct pool_piece *newest = piece;
	newest->next = p->newest;
	p->newest = newest;
	p->spares++;
}

void pool_release(struct pool *p)
{
	while (p->newest) {
		struct pool_piece *next = p->newest->next;
		free(p->newest);
		p->newest = next;
	}
	p->spares = 0;
}
