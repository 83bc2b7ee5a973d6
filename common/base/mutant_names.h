/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The one table of seeded bugs: X(name, "the rule it breaks"). docs/internals/consistency.md has the rules; a mutant that no checker
 * notices is a hole in the workload.
 */
#ifndef KV_BASE_MUTANT_NAMES_H
#define KV_BASE_MUTANT_NAMES_H

#define MUTANT_NAMES(X)                                                                                            \
	X(nowb, "a strong get answers the greatest record before a majority holds it")                             \
	X(noweak, "a weak copy counts as a strong one")                                                            \
	X(pushstrong, "a copy pushed below a newer promise is stored as a strong one")                             \
	X(noprom, "an accept below the promise is stored")                                                         \
	X(nover, "an accept below the stored version replaces it")                                                 \
	X(prepver, "a prepare looks at the promise only, not at the stored version")                               \
	X(super, "an accept below the stored version is acknowledged")                                             \
	X(wbsuper, "a write-back below the stored version is acknowledged")                                        \
	X(wbprom, "a write-back ignores the promise")                                                              \
	X(linack, "an accept is acknowledged because a descendant of it is here")                                  \
	X(naive, "a direct put that was partly accepted is sent again under a new version")                        \
	X(naivecas, "an update that was partly accepted starts over")                                              \
	X(nohist, "a replica does not remember the copies it overwrote")                                           \
	X(nolin, "a ballot writes no lineage")                                                                     \
	X(nocount, "an attempt found at one replica counts as effective")                                          \
	X(lincount, "an attempt and its different descendants are counted together")                               \
	X(twoout, "one replica that lacks an attempt proves it dead")                                              \
	X(deadprom, "a direct put refused because of a promise is taken for dead")                                 \
	X(deadmixed, "a direct put refused by replicas that hold different things is taken for dead")              \
	X(casfail, "a failed condition is answered from a record that no majority holds")                          \
	X(failshort, "a failed condition is answered at once although an earlier attempt was sent")                \
	X(cas1, "an update is accepted by comparing stored versions, without a ballot, at a majority")             \
	X(cas1all, "an update is accepted by comparing stored versions, without a ballot, at all replicas")        \
	X(crashprom, "a restart forgets promises: no promise floor")                                               \
	X(crashhist, "a restart forgets overwritten copies: no memory floor")                                      \
	X(yblind, "a retry through another node does not look for its request id")                                 \
	X(ylow, "a retry through another node may use a ballot below the first one's direct put")                  \
	X(yfail, "a retry through another node answers a failed condition without recording it")                   \
	X(earlyreply, "a write is reported durable before the sync that covers it")                                \
	X(readahead, "a strong reader is told of a record that is not durable yet")                                \
	X(syncignored, "a sync that failed is taken for a good one")                                               \
	X(losedisk, "a node that lost its disk comes back empty under its old identity")                           \
	X(gcnoall, "a tombstone is dropped when a majority, not all, is sealed and in step")                       \
	X(gcnoseal, "nothing is sealed before tombstones are dropped")                                             \
	X(gcnosync, "tombstones are dropped before the records of all replicas are in step")                       \
	X(gcweak, "a tombstone that is weak somewhere is dropped")                                                 \
	X(gcabsent, "a replica without the key counts as a holder of any tombstone")                               \
	X(gcnovirt, "a reader does not take an absent reply for a deletion at its drop floor")                     \
	X(gctime, "a replica drops tombstones by their age, asking nobody")                                        \
	X(gclin, "a record built on a dropped one does not tell where its lineage was cut off")                    \
	X(losedisk2, "a node that lost its disk comes back under its old identity once it has copied all")         \
	X(hintcount, "a hint for a replica that cannot be reached counts as its vote for a strong write")          \
	X(nodeadline, "an operation goes on after its deadline")                                                   \
	X(noepoch, "a replica takes requests of an older epoch of the partition")                                  \
	X(nojoint, "while replicas change, one majority of old and new members together decides")                  \
	X(nofloor, "a replica that joins does not raise its promise floor")                                        \
	X(phasemix, "an operation keeps the answers it has when the replicas change")                              \
	X(pushepoch, "a strong record read in an older epoch is pushed")                                           \
	X(treehalf, "a record that is replaced stays in the hash tree beside its successor")                       \
	X(treetwice, "a record written while the hash tree is built is counted as written and as read")            \
	X(treemarked, "rows of a hash tree keep their mark when a record changes")                                 \
	X(treetrim, "the journal loses deltas that an open tree needs")                                            \
	X(treestale, "deltas from before a tree was saved are replayed onto it")                                   \
	X(treegap, "a journal is replayed although a row is missing")                                              \
	X(treedamaged, "a delta is replayed although its checksum is wrong")                                       \
	X(dueshorten, "a TTL that is shortened gets no earlier row in the due index")                              \
	X(duemove, "the row of a TTL that was extended is removed and not moved")                                  \
	X(duecursor, "a row before the cursor of the due index is never visited")                                  \
	X(duelost, "a due index that was lost is taken for complete")                                              \
	X(duestale, "stale rows of the due index are never pruned")                                                \
	X(dueuncounted, "the tally of the due index misses the rows that are added")                               \
	X(dueprune, "pruning removes an early row instead of moving it")                                           \
	X(duerecent, "a shortened TTL relies on a row that was removed")                                           \
	X(duedropped, "the stale due rows of a dropped bucket stay")                                               \
	X(lockoldest, "an entry of the journal says that all earlier locks have ended")                            \
	X(locktrim, "a lock gets no row when its journal is closed")                                               \
	X(lockshards, "a start replays only the first journal of the first shard")                                 \
	X(locklost, "a lost journal of locks is taken for an empty one")                                           \
	X(lockgap, "a gap in the journal of locks goes unnoticed")                                                 \
	X(lockdamaged, "the due index counts as complete after a damaged journal of locks")                        \
	X(treeunready, "a hash tree that is still being built is taken for a complete one")                        \
	X(treeahead, "a hash tree is told to others before the records it tells of are durable")                   \
	X(digestbuild, "a build of digests misses the writes beside it")                                           \
	X(digestdrop, "digests outlive the removal of their partition")                                            \
	X(digestpurge, "a purged record stays in its digest")                                                      \
	X(digestweak, "a digest leaves out whether a copy is weak")                                                \
	X(digestfence, "a digest leaves out the fencing token")                                                    \
	X(digeststored, "the leaf of the stored Merkle tree serves as the digest")                                 \
	X(digestunkeyed, "a digest does not depend on the secret")                                                 \
	X(offerblind, "an offer is taken whatever its digest")                                                     \
	X(offerlate, "an offer is made after the coordinator's own write")                                         \
	X(offerdirty, "an offer confirms a record that is not durable")                                            \
	X(offerraw, "an offered head is not validated")                                                            \
	X(offerunchecked, "no offer is checked against the disk")                                                  \
	X(offerwaits, "requests wait for the coordinator's disk however slow it is")                               \
	X(offerclock, "the wait for the coordinator's disk counts as a replica's time")                            \
	X(exchangeold, "of two versions of a key that replicas hold, an exchange spreads the older one")           \
	X(ingest, "what a move copies replaces a newer record that came meanwhile")                                \
	X(noxfer, "a partition's new member says that all is there without copying anything")                      \
	X(shrinkblind, "a replica that stays in a smaller set says that all is there without comparing")           \
	X(shrinknofloor, "a replica that stays in a smaller set takes no fence from the old one")                  \
	X(nosession, "what an earlier try of a move says counts for the present one")                              \
	X(earlysource, "an old member tells its fence before the map that makes it one is in force there")         \
	X(onesource, "a new member takes the copy of one old member for the whole, without a check")               \
	X(nodrop, "a node that becomes a member again keeps what it had")                                          \
	X(restdrop, "records in memory outlive the removal of their range")                                        \
	X(dropearly, "a node that left a partition removes its copy before others know and have what it had")      \
	X(norescue, "an eventual write that a strong operation's record replaces is not rescued")                  \
	X(noguard, "an eventual write is rescued only from an older value, not from an attempt that may fail")     \
	X(anyack, "an eventual write is acknowledged before it is settled")                                        \
	X(goneorigin, "a ballot that finds no value writes a tombstone with the ballot as its origin")             \
	X(aheadlow, "a ballot that was promised ahead is used below the client's eventual writes")                 \
	X(heldnowait, "a strong request does not wait for the node's held write of its key")                       \
	X(heldoneshard, "a transaction waits only for the held writes of its own shard")                           \
	X(oldlock, "a transaction's lock may take a ballot that was promised long before it began")                \
	X(oldballot, "a ballot that was promised ahead is judged by the client's time alone")                      \
	X(leadclock, "the clock takes over the lead of a ballot that is dated ahead")                              \
	X(memorylead, "no request leads while the account is full")                                                \
	X(memoryleak, "a request keeps the memory that it has waited for")                                         \
	X(bootlead, "a node that has restarted issues versions before its time has come")                          \
	X(heldahead, "a transaction may lock a key below the client's held writes")                                \
	X(heldflush, "a flush raises the origin of an eventual write to its lock's ballot")                        \
	X(heldtwice, "the first try of a write with acks=any has its ballot as its origin")                        \
	X(heldrepair, "a read pushes the held write that it shows to the replicas")                                \
	X(heldtoken, "a session is shown a held write whatever its token, and keeps that token")                   \
	X(heldsilent, "a held write that is too old counts as handed over")                                        \
	X(heldlock, "a held write replaces a lock")                                                                \
	X(heldpurge, "tombstones are purged above a replica's held write")                                         \
	X(heldearly, "a held write is acknowledged before it is durable")                                          \
	X(heldclock, "a held write from a clock that was ahead wins by its time")                                  \
	X(heldabsent, "a DEL of an absent key writes nothing while another node may hold the key")                 \
	X(heldrevive, "a held put of a value with a TTL replaces a delete that it has not seen")                   \
	X(heldlogout, "a held delete of a value with a TTL keeps the time at which it was made")                   \
	X(heldrelogin, "such a delete is dated anew after a later write through its own node")                     \
	X(derivenocheck, "a derived write is held although its key has changed since the read")                    \
	X(derivelatch, "blocks on a node that is cut off commit at the same time")                                 \
	X(derivebase, "a derived write lands whatever has become of its base")                                     \
	X(derivefresh, "a write that is derived from a value has the time at which it was made")                   \
	X(deriveexpiry, "the expiry of its base keeps a derived write from landing")                               \
	X(derivechain, "each derived write of a chain has an ID of its own")                                       \
	X(derivefloor, "a blind write of a block may lie below the held write that it replaces")                   \
	X(deriveroot, "a node that is cut off holds a change of a large collection or a queue")                    \
	X(derivequorum, "a node that has a quorum for other keys evaluates a command by itself")                   \
	X(derivedoubt, "a command whose try is in doubt is evaluated again by the node itself")                    \
	X(mergeadds, "held increments count as a field that was set")                                              \
	X(mergemarks, "a held write that is sent again lands again")                                               \
	X(mergefreeze, "a held write still changes after it was sent")                                             \
	X(mergeborn, "every write with a quorum is a birth")                                                       \
	X(mergeseen, "a held delete ends only the value that it has seen")                                         \
	X(mergeemptied, "removing the last item counts as a delete")                                               \
	X(mergeolder, "a session that merges into a new hash takes its birth")                                     \
	X(mergeorigin, "a merge takes the time of its last write as the origin")                                   \
	X(mergewindow, "the changes of an expired value stay in its held write")                                   \
	X(mergeforgot, "a held write lands although a purge has passed it")                                        \
	X(mergepurge, "a purge passes a held write that is later than its floor")                                  \
	X(mergebegun, "an increment looks like the beginning of another value")                                    \
	X(mergenamed, "a field that is set to what the copy has gets no note")                                     \
	X(mergemanner, "the commit of a view counts as a put")                                                     \
	X(mergestale, "a get at level available reads one copy although there is a quorum")                        \
	X(mergeroute, "a node holds a put although it reaches a replica")                                          \
	X(mergegate, "a request overtakes the write that another node holds")                                      \
	X(mergetouch, "a delete with a quorum yields to a concurrent touch")                                       \
	X(mergeloser, "a held write that loses is forgotten")                                                      \
	X(mergeclock, "a merging write keeps the times of a clock that was ahead")                                 \
	X(helddrain, "a node leaves with held writes")                                                             \
	X(combinelow, "a waiting write joins a ballot that is too old for it")                                     \
	X(combineblind, "a waiting write joins a ballot whatever became of its earlier attempts")                  \
	X(combinenolin, "the lineage does not name the writes that a ballot combined")                             \
	X(combinesame, "the writes that join a ballot share its version")                                          \
	X(combineearly, "a write that joined a ballot reports a failed condition before the quorum accepts")       \
	X(combineforget, "a write that joined a ballot gives up as if it had sent nothing")                        \
	X(combinefound, "a waiting write counts as applied because a record at a minority descends from it")       \
	X(chaingap, "a chained write runs although its predecessor never came")                                    \
	X(chainearly, "a chained write does not wait for its predecessor's decision")                              \
	X(chainforget, "the failed condition of a chained write is not recorded")                                  \
	X(searchgap, "a search of the ancestors goes on across copies that were not built on each other")          \
	X(delegatetwice, "a delegated write that may have been applied is taken back as a first try")              \
	X(txnsteal, "a lock is removed without aborting its holder")                                               \
	X(txnunfenced, "an attempt of a transaction commits although it was aborted")                              \
	X(txnforget, "a transaction's record drops its writes before the keys have them")                          \
	X(txnblind, "a put without a ballot overwrites a lock")                                                    \
	X(confirmsome, "a bucket is confirmed without the nodes that are down")                                    \
	X(confirmold, "a bucket is confirmed with what nodes reported under an earlier map")                       \
	X(confirmlow, "a lock may have a version below the bound of its bucket")                                   \
	X(txnstale, "a strong read returns a locked value without asking the holder's record")                     \
	X(txnonce, "a transaction that only reads does not read a second time")                                    \
	X(batchone, "a batch read asks one replica of each key")                                                   \
	X(batchonce, "a batch read has no second round")                                                           \
	X(batchskip, "the second round of a batch read leaves out several sources")                                \
	X(batchweak, "a batch read counts weak copies")                                                            \
	X(batchlocked, "a batch read returns the value under a lock")                                              \
	X(lockskipped, "a key that has declined its lock counts as locked")                                        \
	X(lockdeclined, "a large value declines a lock that it already has")                                       \
	X(batchcold, "a batch read takes a key that is not in memory for absent")                                  \
	X(batchgap, "a batch read takes a gap for an absent key")                                                  \
	X(batchunconfirmed, "a snapshot does not confirm its batch after its strong reads")                        \
	X(batchdirty, "a batch read counts copies that are not durable")                                           \
	X(batchexpired, "a batch read returns an expired value")                                                   \
	X(nohedge, "a ballot never asks the replicas that its PREPARE has spared")                                 \
	X(txntwice, "a retry of a transaction ignores the decision of an earlier try")                             \
	X(txnrelink, "a decision replaces the link of a transaction record to its parent")                         \
	X(txnguess, "a linked transaction record is resolved without aborting its parent")                         \
	X(txnshallow, "a read takes a linked transaction record for undecided")                                    \
	X(txnanywhere, "the library leaves the replicas of a transaction's record to chance")                      \
	X(txnhasty, "waiters end a lock after a fixed time, although its coordinator is at work")                  \
	X(txnpair, "two tries of one request join the same group")                                                 \
	X(txnsame, "the members of a group write a key under one version")                                         \
	X(txnorphan, "a lock that nobody meets stays for ever")                                                    \
	X(norid, "a client repeats a write as a new one, without its request id")                                  \
	X(mapearly, "a node takes the next cluster map for decided when it has accepted it")                       \
	X(mapforget, "a restart forgets what the node voted for as the next cluster map")                          \
	X(mapvoters, "whoever proposes a map asks the voters it names, not those of the map before")               \
	X(mapfresh, "whoever proposes a map does not finish the one it finds accepted")                            \
	X(catalogvote, "a voter accepts a map whose catalog it could not rebuild")                                 \
	X(catalogtwice, "a change of the catalog that may have been made is proposed again unchecked")             \
	X(catalogstale, "a change of the catalog is refused without asking whether the map is the newest")         \
	X(catalogshards, "a catalog counts as in force once one shard has it")                                     \
	X(unlistearly, "a key leaves the index with its tombstone, which may never take effect")                   \
	X(unlistany, "UNLIST removes the index row of a key that was written again")                               \
	X(indexrevive, "a key that is written after its deletion gets no index row")                               \
	X(indexearly, "a node lists keys while its index is being built")                                          \
	X(listnoepoch, "a node lists partitions whose replicas have changed")                                      \
	X(rangeone, "a strong ordered scan asks one replica of each partition")                                    \
	X(repliesone, "a get with replies=majority returns the first reply")                                       \
	X(localone, "a write with acks=local waits for one replica of its region")                                 \
	X(eachmajority, "a write with acks=each waits for any majority")                                           \
	X(localversion, "a local read takes the highest version, and so misses a write that a ballot hides")       \
	X(regionblind, "a new replica compares its copy with any majority, whatever its region")                   \
	X(pastearly, "a session keeps the first position of a source that it forgets, and not the highest")        \
	X(pastreported, "a session takes every copy that it forgets to be on a quorum")                            \
	X(rangenoend, "a merged page goes beyond the end of a node's page")                                        \
	X(rangeunlisted, "a key that only some replicas list is taken without a get")                              \
	X(rangeexpired, "a strong ordered scan does not look at expiry")                                           \
	X(dropserve, "a coordinator serves requests for a dropped bucket")                                         \
	X(dropstores, "a replica serves and stores keys of a dropped bucket")                                      \
	X(dropkeeps, "the records of a dropped bucket are never removed")                                          \
	X(weakwrites, "a bucket that requires strong writes takes eventual ones")                                  \
	X(feedweak, "a watch makes its events from eventual reads")                                                \
	X(feedearly, "any read settles a note, also one that ran ahead of the write")                              \
	X(feedvolatile, "the notes of the change feed are kept only in memory")                                    \
	X(feedgap, "a watch goes on without a resync although notes were deleted")                                 \
	X(feedcursor, "a cursor passes notes whose keys were not delivered")                                       \
	X(feedticket, "a watch continues although its last page was lost")                                         \
	X(feedrepeat, "a watch repeats the events that a returning node notes")                                    \
	X(feedskipall, "a watch skips the late notes of any number of nodes")                                      \
	X(feednorewind, "a watch keeps its skips although it lacks the notes of a second node")                    \
	X(tenureblind, "a node is taken for the one that had its index before")                                    \
	X(feedoverflow, "a watch without room drops notes")                                                        \
	X(feedlist, "the listing of a watch leaves out a key of each page")                                        \
	X(feedoldttl, "TTLs from before a journal began or a node restarted are not watched")                      \
	X(marknocheck, "a mark counts although nodes stored locks while it was drained")                           \
	X(marklocked, "a mark counts nodes that hold a locked key")                                                \
	X(marknodrain, "a mark does not wait for the notes before it")                                             \
	X(markminority, "a mark counts without a quorum of every partition")                                       \
	X(markbase, "a base does not raise the promise floors of the replicas that it reads")                      \
	X(marksettle, "a base settles a key without the replica that has its newest copy")                         \
	X(markadopt, "a ballot that makes a replica's own value stable leaves no note there")                      \
	X(markheal, "a mark makes up for missing notes without raising promise floors")                            \
	X(markrescue, "a mark does not name a node with a pending rescue")                                         \
	X(markcrash, "a mark trusts a node that has crashed before it stored its hints")                           \
	X(markhints, "a mark ignores the hints that a node has for a quorum")                                      \
	X(markvoid, "a mark trusts a report from before it discarded a note of that node")                         \
	X(markstuck, "a pause of transactions lasts until it is ended")                                            \
	X(portscript, "a script with one key leaves its place without being asked to")                             \
	X(portorder, "a pipeline runs the commands of different keys concurrently")                                \
	X(portback, "a command that is repeated goes to the end of its pipeline")                                  \
	X(portwake, "an empty pop also counts for the pushes that came after it began")                            \
	X(portlost, "a pop is evaluated where a failover can lose its reply")                                      \
	X(listblind, "a deletion list also deletes what was written after its commit")                             \
	X(listmark, "a mark does not wait for a deletion list")                                                    \
	X(listguess, "an operation commits although it was told wrongly which keys existed")                       \
	X(pagestale, "a cached page is used whatever its stamp")                                                   \
	X(pageoldroot, "a transaction stores a root from before a flush")                                          \
	X(pageanchor, "a rename leaves the anchor as it is")                                                       \
	X(pageshared, "a copy shares the pages of its source")                                                     \
	X(pageversion, "a flush counts as a write")                                                                \
	X(pageleak, "a flush keeps the pages that it no longer names")                                             \
	X(pagesweep, "the sweeper deletes an anchor that a rename has changed")                                    \
	X(pageorphan, "pages are swept only by the node that deleted their anchor")                                \
	X(revertblind, "a node that was reverted to a snapshot is admitted")                                       \
	X(revertforget, "a node keeps the progress marks of others only in memory")                                \
	X(revertmute, "progress marks are not passed on to other nodes")                                           \
	X(catalogblind, "a node serves before it has the catalog")                                                 \
	X(lockvolatile, "a lock is not journalled")                                                                \
	X(lockyields, "a ballot passes a lock")                                                                    \
	X(lockunequal, "a lock counts although the copies under it differ")                                        \
	X(locklow, "a committed write lies below a promise of its lock's quorum")                                  \
	X(lockunseen, "a read ignores a lock")                                                                     \
	X(lockunscanned, "a scan ignores locks")                                                                   \
	X(lockforgotten, "a lock whose record has dropped its writes ends without the write")                      \
	X(lockmoved, "a move does not wait for the locks that it finds")                                           \
	X(locksealed, "a purge does not wait for the locks that it finds")                                         \
	X(lockunowed, "a bounded read trusts a copy that a committed write has not reached")                       \
	X(lockunsaved, "a restore ignores the writes under journalled locks")                                      \
	X(recordearly, "a record is reused before a quorum has its writes")                                        \
	X(recordlate, "a late abort replaces a higher attempt in a reused record")                                 \
	X(recorddoubt, "a record is reused although its outcome is in doubt")                                      \
	X(mapnojoint, "a map with other voters is done before they have it")

#endif
