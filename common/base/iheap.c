/* SPDX-License-Identifier: Apache-2.0 */
#include "base/iheap.h"

static bool slot_before(struct iheap_slot a, struct iheap_slot b)
{
	return a.key != b.key ? a.key < b.key : a.item->sequence < b.item->sequence;
}

static void heap_place(struct iheap *heap, size_t position, struct iheap_slot slot)
{
	heap->slots[position] = slot;
	slot.item->index = position + 1;
}

/** Moves the gap at POSITION up until SLOT fits in, and returns where it is then. */
static size_t heap_up(struct iheap *heap, size_t position, struct iheap_slot slot)
{
	while (position > 0) {
		size_t parent = (position - 1) / 2;
		if (!slot_before(slot, heap->slots[parent]))
			break;
		heap_place(heap, position, heap->slots[parent]);
		position = parent;
	}
	return position;
}

static size_t heap_down(struct iheap *heap, size_t position, struct iheap_slot slot)
{
	for (;;) {
		size_t child = 2 * position + 1;
		if (child >= heap->count)
			break;
		if (child + 1 < heap->count && slot_before(heap->slots[child + 1], heap->slots[child]))
			child++;
		if (!slot_before(heap->slots[child], slot))
			break;
		heap_place(heap, position, heap->slots[child]);
		position = child;
	}
	return position;
}

void iheap_release(struct iheap *heap)
{
	free(heap->slots);
	*heap = (struct iheap){0};
}

void iheap_add(struct iheap *heap, struct iheap_item *item, uint64_t key)
{
	KV_ASSERT(!iheap_contains(item));
	if (heap->count == heap->capacity) {
		heap->capacity = MAX(heap->capacity * 2, (size_t)16);
		heap->slots = xrealloc(heap->slots, heap->capacity * sizeof(heap->slots[0]));
	}
	item->key = key;
	item->sequence = heap->sequence++;
	struct iheap_slot slot = {.key = key, .item = item};
	heap_place(heap, heap_up(heap, heap->count++, slot), slot);
}

void iheap_remove(struct iheap *heap, struct iheap_item *item)
{
	KV_ASSERT(iheap_contains(item));
	size_t position = item->index - 1;
	KV_ASSERT(position < heap->count);
	KV_ASSERT(heap->slots[position].item == item);
	struct iheap_slot last = heap->slots[--heap->count];
	item->index = 0;
	if (last.item != item)
		heap_place(heap, heap_down(heap, heap_up(heap, position, last), last), last);
}

void iheap_set(struct iheap *heap, struct iheap_item *item, uint64_t key)
{
	if (iheap_contains(item))
		iheap_remove(heap, item);
	iheap_add(heap, item, key);
}
