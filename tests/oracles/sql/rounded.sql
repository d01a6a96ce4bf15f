-- The recorded answers have rounded floats.
SET 'table.display.rounded-floats' = 'true';
