-- The ID and the arguments of a text that comes from the rule table (core/control/reason.h). '': not recorded.
ALTER TABLE event ADD COLUMN message TEXT NOT NULL DEFAULT '';
ALTER TABLE operation ADD COLUMN message TEXT NOT NULL DEFAULT '';
ALTER TABLE operation_phase ADD COLUMN message TEXT NOT NULL DEFAULT '';
