/* The reclamation of views: the hazard pointers of base/epoch.c, with x86-TSO store buffers.
 *
 * Readers do not interact, so there is one. It may stall before any step. The writer publishes
 * views, polls whenever it likes, and reuses the addresses of freed views. The model checks that:
 *
 *   - A section's view is never freed, and was current at some moment while the section began.
 *   - After a poll, a stalled reader retains at most two views, and one if it has no open request.
 *
 * The reader has no loop within a section, so it is wait-free by construction.
 * check_reclamation passes the parameters in the environment. */

/* Mutants, each of which breaks one rule. */
#define NO_VALIDATION 1
#define NO_READER_FENCE 2
#define NO_REQUEST_FENCE 3
#define NO_ANSWER_FENCE 4
#define NO_FIRST_BARRIER 5
#define NO_SECOND_BARRIER 6
#define ANSWER_IGNORED 7
#define ANSWER_NOT_PROTECTED 8
#define ANSWER_NOT_COPIED 9
#define ANSWERED_TWICE 10
#define OLD_ANSWER_ACCEPTED 11
#define ROOT_SCANNED_FIRST 12
#define SECTION_RETAINS_ALL 13

byte mutant, sections, publications;
bool is_fenced; /* there is no membarrier */

/* Shared memory. A view's address is one bit, so that a byte can hold a set of views. */
#define SOURCE 0
#define ANNOUNCED 1
#define ROOT 2
#define REQUEST 3
#define ANSWERED 4
#define ANSWER 5
byte memory[6];

/* No thread loads a word that it stores, because it has a local copy. */
chan reader_buffer = [4] of { byte, byte };
chan writer_buffer = [2] of { byte, byte };

byte allocated = 1; /* the views that have not been freed */
byte in_use;        /* by the section */
byte fresh;         /* the views that have been current since the section began */

proctype drain(chan buffer) {
    byte word, value;
end:
    do
    :: d_step {
        buffer ? word, value;
        memory[word] = value;
        fresh = (word == SOURCE && fresh != 0 -> fresh | value : fresh);
        word = 0;
        value = 0
    }
    od
}

#define reader_fence(unless_mutant) \
    (!is_fenced || mutant == unless_mutant || len(reader_buffer) == 0)

/* epoch_request_root */
inline request_root() {
    atomic { request++; root = 0; reader_buffer ! REQUEST, request };
    reader_fence(NO_REQUEST_FENCE);
    root = memory[SOURCE];
    reader_buffer ! ROOT, root;
    reader_fence(NO_ANSWER_FENCE);
    if
    :: (memory[ANSWERED] == request && mutant != ANSWER_IGNORED) ||
       (memory[ANSWERED] != 0 && mutant == OLD_ANSWER_ACCEPTED) ->
        root = memory[ANSWER];
        if
        :: mutant != ANSWER_NOT_COPIED -> reader_buffer ! ROOT, root
        :: else
        fi
    :: else
    fi;
    atomic { request++; reader_buffer ! REQUEST, request }
}

/* epoch_begin_root and epoch_end */
proctype reader() {
    byte root, request;
    do
    :: atomic { sections > 0 -> sections--; fresh = memory[SOURCE]; reader_buffer ! ANNOUNCED, 1 };
        root = memory[SOURCE];
        reader_buffer ! ROOT, root;
        reader_fence(NO_READER_FENCE);
        if
        :: root == memory[SOURCE] || mutant == NO_VALIDATION
        :: root != memory[SOURCE] -> request_root()
        :: root != memory[SOURCE] -> goto leave /* epoch_try_begin_root and henge_inline_enter */
        fi;
        d_step { assert(root & allocated & fresh); in_use = root; root = 0; fresh = 0 };
leave:
        atomic { in_use = 0; root = 0; fresh = 0; reader_buffer ! ANNOUNCED, 0 }
    :: else -> break
    od
}

/* membarrier makes the reader execute a fence at some point after the writer's own. */
inline barrier(unless_mutant) {
    if
    :: is_barrier_due ->
        len(writer_buffer) == 0;
        is_fenced || mutant == unless_mutant || len(reader_buffer) == 0
    :: else
    fi;
    is_barrier_due = false
}

inline answer_requests() {
    atomic {
        if
        :: memory[REQUEST] % 2 == 1 && (memory[REQUEST] != answered || mutant == ANSWERED_TWICE) ->
            answered = memory[REQUEST];
            answer = current;
            is_barrier_due = true;
            writer_buffer ! ANSWER, answer;
            writer_buffer ! ANSWERED, answered
        :: else
        fi
    }
}

inline scan_readers() {
    if
    :: memory[ANNOUNCED] != 0 ->
        hazards = (mutant == ROOT_SCANNED_FIRST -> memory[ROOT] : 0);
        d_step {
            has_request = memory[REQUEST] % 2 == 1 && memory[REQUEST] == answered;
            hazards = hazards | (has_request && mutant != ANSWER_NOT_PROTECTED -> answer : 0)
        };
        hazards = hazards | (mutant == ROOT_SCANNED_FIRST -> 0 : memory[ROOT]) |
                  (mutant == SECTION_RETAINS_ALL -> allocated : 0)
    :: else
    fi
}

#define without_lowest(set) ((set) & ((set) - 1))

inline release_roots() {
    d_step {
        hazards = hazards & allocated & ~current;
        allocated = hazards | current;
        fresh = fresh & allocated;
        assert((in_use & ~allocated) == 0);
        hazards = (has_request -> without_lowest(hazards) : hazards);
        assert(without_lowest(hazards) == 0);
        hazards = 0;
        has_request = false
    }
}

proctype writer() {
    byte current = 1, answered, answer, hazards;
    bool is_barrier_due, has_request;
end:
    do
    :: atomic {
        publications > 0 ->
        publications--;
        current = ~allocated & (allocated + 1); /* the lowest free address */
        allocated = allocated | current;
        is_barrier_due = true;
        writer_buffer ! SOURCE, current
    }
    :: allocated != current -> /* epoch_poll */
        barrier(NO_FIRST_BARRIER);
        answer_requests();
        barrier(NO_SECOND_BARRIER);
        scan_readers();
        release_roots()
    od
}

init {
    atomic {
        c_code {
            now.mutant = atoi(getenv("MUTANT"));
            now.is_fenced = atoi(getenv("FENCED"));
            now.sections = atoi(getenv("SECTIONS"));
            now.publications = atoi(getenv("PUBLICATIONS"));
        };
        memory[SOURCE] = 1;
        run drain(reader_buffer);
        run drain(writer_buffer);
        run reader();
        run writer()
    }
}
